"""The handlers of /v1, with one module for each subject.

Read ``orders`` first.
"""
