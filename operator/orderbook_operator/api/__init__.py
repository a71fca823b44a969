"""The custom resource. ``spec`` and ``resource`` have its models, from which ``crd`` creates its definition."""
