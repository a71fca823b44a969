"""Programs for the developers of this project. They are not part of the distribution.

``dashboards`` builds the Grafana dashboards of the chart, ``generators`` writes the CRD, the reference and the site,
and ``release`` has the make targets of a release.
"""
