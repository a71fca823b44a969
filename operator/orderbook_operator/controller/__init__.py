"""The control loop: ``watches`` wake the task of a group in ``groups``, which calls ``reconcile``.

A reconciliation runs ``observe``, ``plan``, ``act`` and ``status``. ``cluster`` is the client for the API server, and
``nodes`` the client for the nodes of the groups.
"""
