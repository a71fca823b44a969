"""The archive of a group in an object store: written while the group runs, and read by restores and standbys.

objects   names, formats and signatures             bucket         the interface of a store, and the errors
catalog   what can be restored, gaps, retention     object_store   S3, GCS, Azure and files, through obstore
fences    how a branch gets exactly one successor   target         an index or a time, as users write it

writer      archives the log of a running group     reader     lists an archive, and reads its objects
ownership   its URL, its branch and its fence       replay     computes a state, and proves it
continuity  finds objects of another history        source     the first state of a restored group or a standby
holes       checks its newest chain                 takeover   the fences that such a group writes

These rules make an archive exact, whichever members write it and whenever they fail:

1. An object contains only committed history, and its name determines which. It is created atomically, and never
   replaced. So two writers, or a late one, can only repeat each other.
2. A log object ends at a consistency check and contains the state hash of the majority. A reader applies each object to
   its end and compares the hash.
3. Readers derive what can be restored from the names alone. A manifest could disagree with the objects.
4. The group advances its position only after the object exists, and members keep their logs from this position on.
5. A successor gets every entry up to this position (``fences``).
6. A branch contains one history, even if the volumes of its group are restored or copied (``continuity``).

``writer``, ``continuity`` and ``takeover`` each begin with an example. Only ``object_store`` does I/O. The simulator
runs all other modules.
"""
