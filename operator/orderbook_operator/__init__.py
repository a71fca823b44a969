"""The Kubernetes operator for ``OrderBookGroup``, and the plugin ``kubectl orderbook``.

A package imports only from those above it in this list, and no modules import each other in a cycle.

    api          the custom resource, its CRD, and the names of a group's objects
    manifests    builds the manifests of a group's objects
    policy       the observed state, the actions, and the rules that lead from one to the other
    addons       the gateways and the history
    handlers     the kopf handlers, which wake a group when something about it changes
    controller   watches the cluster, and for each group observes, plans and acts
    plugin       ``kubectl orderbook``

The first four do no I/O. ``__main__`` is the operator's process. Start reading at ``handlers``, which leads to
``controller.plan``.
"""
