"""The commands that put load on a group, and report what it sustained. Read ``bench`` first."""
