"""The commands that show and change the group: its status, members, leader and settings. Read ``admin`` first."""
