/* commands.c: the table. */
#include "cli.h"

const struct cli_command cli_commands[] = {
        {"status", "[--json]", "show the state of this node", "  coterie status\n  coterie status --json | jq .counters.log_bytes\n",
         cli_status},
        {"members", "[--json [--all]]", "list the nodes of the cluster and their state",
         "STATE is synced, joining, no-quorum, expelled (too slow, and no longer waited for) or offline. --json lists only the nodes that are online,\n"
         "unless --all is given.\n\n  coterie members\n",
         cli_members},
        {"locks", "[--json]", "list held and awaited locks on all nodes",
         "Lists flock(2) and fcntl(2) locks, and leases. Locks that the kernel manages itself (all with posix_locks=local, otherwise\n"
         "flock(2) on directories) are shown for this node only, as in /proc/locks: without an age, and for F_OFD_SETLK without a\n"
         "process.\n\n  coterie locks\n",
         cli_locks},
        {"lock", "NAME [--ttl DURATION] [--wait[=DURATION]] -- COMMAND…",
         "run a command under a cluster-wide lock (a lease)",
         "The lease is renewed while COMMAND runs and released when it exits. coterie exits with COMMAND's status, or 128 plus the\n"
         "signal number. If the lease cannot be renewed (no quorum for too long, or the daemon exited), COMMAND gets SIGTERM before the\n"
         "lease expires and SIGKILL when it does, and the exit status is 1. COMMAND's environment has COTERIE_LOCK_NAME and\n"
         "COTERIE_LOCK_TOKEN, a fencing token that increases with each grant, so that other systems can reject an earlier holder.\n"
         "SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 are forwarded to all processes of COMMAND, or only to COMMAND if\n"
         "standard input is a terminal. If coterie is killed with SIGKILL, processes of COMMAND that still have its connection open\n"
         "keep the lease, at most for the time to live.\n\n"
         "  --ttl DURATION     how long the lease lasts without renewal: 1s to 24h (30s); others can take it at most an eighth later\n"
         "  --wait[=DURATION]  wait in line for the lease, instead of failing with exit status 1 if it is held\n\n"
         "Examples of a DURATION: 500ms, 30s, 5min, 1h.\n\n"
         "  coterie lock backup -- /usr/local/sbin/backup --full\n"
         "  coterie lock deploy --ttl 10s --wait=5min -- sh -c 'echo $COTERIE_LOCK_TOKEN; make deploy'\n",
         cli_lock},
        {"cluster", "create NAME | add HOST | leave | remove NODE | rename NODE NAME | conf apply|put|install|reload | upgrade | force-quorum | init | join",
         "create a cluster, add and remove nodes, change corosync.conf",
         "  create NAME          create a cluster on this machine: configure, restart and enable corosync and coteried. An existing tree is kept\n"
         "  add HOST             add a machine that has the packages, over ssh; HOST may be USER@HOST\n"
         "    --address IP         the node's address, if it has several; once per link\n"
         "    --name NAME          the node's name, instead of its host name\n"
         "    --ssh COMMAND        run this instead of ssh\n"
         "    --dry-run            check, and show what would be done\n"
         "  leave [--force]      stop this node's daemon, unless the others would lose their quorum\n"
         "  remove NODE          remove a node (id or name) from corosync.conf; then run conf apply\n"
         "  rename NODE NAME     rename a node in corosync.conf; then run conf apply\n"
         "  conf apply [FILE]    check a corosync.conf, install it on all members and reload it; by default the newest one\n"
         "    --dry-run            only check, on all members\n"
         "    --force              even if the file is older, or the members lose their quorum\n"
         "  conf put FILE        the same step by step: put it into the tree, then\n"
         "  conf install         install it, on each node, then\n"
         "  conf reload          reload it, on one\n"
         "  upgrade              raise the feature level once all nodes support it; this cannot be undone\n"
         "  force-quorum         make this node writable without the nodes that it waits for; switch those off first\n"
         "  init [NAME]          without systemd: make the running daemon's tree the cluster's; NAME must be corosync's cluster_name\n"
         "  init --db FILE       the same for a database that is not in use; one that was used standalone needs no init\n"
         "  join --db FILE       without systemd: check that a database is empty, or create an empty one\n\n"
         "  coterie cluster create example\n  coterie cluster add two.example.org\n  coterie cluster conf apply corosync.conf --dry-run\n"
         "  coterie cluster init --db /var/lib/coterie/tree.db\n  coterie cluster join --db /var/lib/coterie/tree.db\n",
         cli_cluster},
        {"put", "PATH [--if-sha256 HEX | --if-absent] [--mode MODE] [--owner USER[:GROUP]]", "replace a file atomically with standard input",
         "Readers on all nodes see the old file or the new one. An existing file keeps its mode, owner and xattrs. If the condition\n"
         "fails, nothing changes and the exit status is 5.\n\n"
         "  --if-sha256 HEX       only if the file's content has this SHA-256\n"
         "  --if-absent           only if PATH does not exist\n"
         "  --mode MODE           permissions, in octal\n"
         "  --owner USER[:GROUP]  names or numbers; :GROUP alone keeps the user\n\n"
         "  coterie put /mnt/coterie/motd <motd\n"
         "  echo node1 | coterie put /mnt/coterie/leader --if-absent --mode 0644\n",
         cli_put},
        {"apply", "DIR [--to PATH] [--delete] [--dry-run] [--owner USER[:GROUP]] [--times] [--json]",
         "make a subtree equal to a directory, atomically",
         "Copies what differs in type, content, mode, owner or xattrs, in one transaction of at most 16384 paths and 64 MiB. Entries named\n"
         ".git are ignored. If a path that it would change has changed meanwhile, nothing changes and the exit status is 5.\n\n"
         "  --to PATH             the subtree; by default the whole tree\n"
         "  --delete              delete what DIR does not have\n"
         "  --dry-run             list the changes without making them\n"
         "  --owner USER[:GROUP]  use this owner instead of those in DIR\n"
         "  --times               also update paths that differ only in their mtime\n\n"
         "  coterie apply ./config --to /mnt/coterie/app --delete --dry-run\n",
         cli_apply},
        {"sync", "[--checkpoint]", "wait until all changes are on disk",
         "With --checkpoint, also checkpoint the log into the database.\n\n  coterie sync\n  "
         "coterie sync --checkpoint\n",
         cli_sync},
        {"get", "[NAME] [--verbose] [--json]", "show settings",
         "On a terminal, the list includes each setting's description and valid values. --verbose shows who last changed each cluster\n"
         "setting, and when. --json always includes all of this.\n\n"
         "  coterie get\n  coterie get sync_level\n  coterie get --verbose\n",
         cli_get},
        {"set", "NAME=VALUE…", "change settings",
         "Settings with scope cluster are replicated and persistent; an empty value restores the default. Settings with scope mount\n"
         "last until the daemon stops; to keep one, put it in the configuration file. All values are checked first and then set one by\n"
         "one, cluster settings first. If one fails, those already set are listed.\n\n"
         "  coterie set sync_level=file\n  coterie set file_size_max=32M\n  coterie set temp_names=common\n",
         cli_set},
        {"rule", "add NAME KIND PATTERN… [KEY=VALUE…] | add NAME --file FILE | list | remove NAME [--replace] [--fix] [--json]",
         "manage path rules: forced owners and modes, unique names, lock directories",
         "Rules are replicated and apply on every node. A rule that the tree violates is refused, with the paths. The kinds are:\n\n"
         "  mode PATTERN… [owner=USER] [group=GROUP] [file=MODE] [dir=MODE] [add=BITS]\n"
         "                   force owner and mode at and below the paths; add= sets bits only on files that match the pattern\n"
         "  plain PATTERN…   allow no links, special files or extended attributes at and below the paths\n"
         "  unique PATTERN… [type=file|dir]\n"
         "                   no two matching entries have the same name; a move is allowed\n"
         "  lock PATTERN… after=TIME\n"
         "                   matching directories are locks. Setting the mtime renews one, but only on the node that created it; "
         "setting it to 0 breaks one that was not renewed for TIME\n\n"
         "A PATTERN is a path from the root of the mount. Its names may hold *, ?, [a-z], {a,b}, <number>, <u32> and <label>.\n\n"
         "  --file FILE  read the rule's lines from FILE (- for standard input); they take effect together\n"
         "  --replace    replace a rule of this name\n"
         "  --fix        correct wrong owners and modes instead of refusing\n\n"
         "  coterie rule add secrets mode /secrets owner=root file=0600 dir=0700 --fix\n"
         "  coterie rule add ids unique '/hosts/*/*.conf'\n"
         "  coterie rule add locks lock '/locks/*' after=120s\n"
         "  coterie rule list\n  coterie rule remove ids\n",
         cli_rule},
        {"usage", "[--json]", "show disk usage and quotas per user",
         "Lists owners, largest first, with sizes as df counts them. The settings user_size_max and user_inodes_max are the quotas for\n"
         "each user other than root. A user at the limit gets EDQUOT (\"Disk quota exceeded\"), but can still remove and truncate\n"
         "files.\n\n"
         "  coterie usage\n  coterie set user_size_max=100M user_inodes_max=10000\n",
         cli_usage_by_user},
        {"log", "[--append [--tag TAG] [MESSAGE…]] [--severity SEVERITY] [--since TIME] [-n N] [--follow] [--json]", "read or append to the cluster log",
         "Every node stores the messages of all nodes in the same order, up to log_entries_max and log_bytes_max. Repeated messages are\n"
         "counted. The daemons log members joining and leaving, periods without a quorum, and conflicts.\n\n"
         "  --append             add MESSAGE, or each line of standard input; --tag TAG names the source (your user name)\n"
         "  --severity SEVERITY  with --append, the message's severity (info); otherwise show only this one and worse: emerg, alert, crit, err, warning, notice, info, debug\n"
         "  --since TIME         show messages since TIME: 90s, 10m, 2h or 3d ago, 2026-11-30, '2026-11-30 18:05' (append Z for UTC)\n"
         "  -n N                 show the newest N\n"
         "  --follow             keep printing new messages until interrupted\n"
         "  --json               print an array; with --follow one object per line\n\n"
         "  coterie log --append --severity warning --tag backup the backup is slow\n  coterie log -n 20 --severity warning\n  coterie log --since 2h --json\n",
         cli_log},
        {"node", "set KEY VALUE | unset KEY | get [NODE [KEY]] [--json]", "publish and read per-node status values",
         "Each node can publish short values that all nodes see. They are held in memory and disappear when the node leaves or its\n"
         "daemon stops. NODE is a name, an id, or self. The values are also files: .coterie/nodes/NODE/KEY.\n\n"
         "  coterie node set role standby\n  coterie node get\n  coterie node get self role\n",
         cli_node},
        {"check", "DATABASE [--json]", "check a database that is not in use",
         "Prints one line per error. The exit status is 1 if there are errors or the database cannot be checked.\n\n  coterie check /var/lib/coterie/tree.db\n",
         cli_check},
        {"backup", "FILE [--replace] [--json]", "save a snapshot of the running tree to one file",
         "Saves a consistent snapshot of the tree, the settings and the results of requests. The file has mode 0600 and appears under\n"
         "its name only after it has been verified. An existing file is overwritten only with --replace.\n\n"
         "  coterie backup /var/backups/coterie.backup\n  coterie backup /var/backups/coterie.backup --replace\n",
         cli_backup},
        {"restore", "FILE --db DATABASE [--json]", "create a database from a backup",
         "The database and its companion files must not exist. The new database belongs to no cluster. Use it with coteried\n"
         "--standalone, or start a new cluster from it with `coterie cluster init --db`. If it joins an existing cluster, it receives\n"
         "that cluster's tree.\n\n"
         "  coterie restore /var/backups/coterie.backup --db /var/lib/coterie/tree.db\n",
         cli_restore},
        {"import", "pmxcfs FILE --db DATABASE [--no-rules] [--json]", "create a database from a pmxcfs database",
         "FILE is a config.db, with its config.db-wal if there is one, or a backup (config-TIME.sql.gz). It is never changed. The new\n"
         "database has the contents, names, times, modes and owners that pmxcfs showed, and belongs to no cluster, as after restore.\n\n"
         "  --no-rules  leave out the path rule named pmxcfs, which keeps enforcing its modes, guest ids and locks\n\n"
         "  coterie import pmxcfs config.db --db /var/lib/coterie/tree.db\n",
         cli_import},
        {"export", "pmxcfs FILE [--from BACKUP] [--reset-modes] [--json]", "write the tree as a pmxcfs database",
         "FILE becomes a config.db with mode 0600, and must not exist. If the tree has anything that pmxcfs cannot hold, the paths are\n"
         "listed and nothing is written.\n\n"
         "  --from BACKUP  export a file made by coterie backup instead of the running daemon's tree\n"
         "  --reset-modes  accept that pmxcfs shows its own owners and modes, and drops ACLs\n\n"
         "  coterie export pmxcfs exported.db\n",
         cli_export},
        {"repo", "init | backup | list | diff | restore | verify | prune | export | import DIR [ARGUMENTS] [--json]",
         "manage incremental backups in a repository",
         "A repository is a directory that only its owner can read. Several nodes may share it. Only backup needs the daemon.\n"
         "An ID is a prefix of an id that list shows, or latest.\n\n"
         "  init DIR             create a repository in a new or empty directory\n"
         "  backup DIR           save the tree; only new chunks are written\n"
         "    --sync-level LEVEL   none, filesystem (one syncfs; the default) or file (fsync of every chunk and directory)\n"
         "  list DIR             list the backups, oldest first\n"
         "  diff DIR [[ID] ID]   paths added (+), removed (-), or changed in content (M), type (T) or\n"
         "                       metadata (U); by default, what the latest backup changed\n"
         "  restore DIR ID       restore a backup\n"
         "    --to DIRECTORY [PATH…]  as files: these paths of the tree, or all\n"
         "    --overwrite          replace files that exist in DIRECTORY\n"
         "    --db FILE            as a new database, like coterie restore\n"
         "  verify DIR           read and check every chunk of every backup\n"
         "    --order ORDER        index, inode, or auto (the default), which times a sample of each\n"
         "    --verbose            name each chunk on standard error\n"
         "  prune DIR            remove unused chunks, and each host's backups that none of these rules keeps, if any is given:\n"
         "    --keep-last N        the newest N\n"
         "    --keep-hourly N      the newest of each of the last N hours that have one; likewise:\n"
         "    --keep-daily N  --keep-weekly N  --keep-monthly N\n"
         "    --dry-run            only show what would be removed\n"
         "  export DIR TARGET    write all backups as one stream to a new file, a device, or - for standard output\n"
         "    --commit-bytes SIZE  flush the data and write a catalog after every SIZE (128G)\n"
         "    --overwrite          write to a block device that is not blank\n"
         "  import DIR SOURCE    add the complete backups of such a stream, even if it is truncated; takes --sync-level\n\n"
         "  coterie repo init /var/backups/coterie\n  coterie repo backup /var/backups/coterie\n"
         "  coterie repo restore /var/backups/coterie latest --to /var/backups/restored\n"
         "  coterie repo prune /var/backups/coterie --keep-hourly 24 --keep-daily 7\n",
         cli_repo},
        {"dump", "[FILE] [--from BACKUP] [--json]", "write the tree as a tar archive",
         "Writes a consistent snapshot in pax format to FILE or standard output, with owners, modes, times, hard links, holes, extended\n"
         "attributes and ACLs. Sockets are skipped. --from reads a backup instead of the running daemon.\n\n"
         "  coterie dump | zstd > tree.tar.zst\n  coterie dump /var/backups/tree.tar\n  coterie dump --from coterie.backup | tar -t\n",
         cli_dump},
        {"load", "[FILE] [--into DIRECTORY] [--merge] [--json]", "extract a tar archive into the tree",
         "Extracts FILE or standard input, which may be compressed, into the mounted tree or another directory. The target must be\n"
         "empty unless --merge is given, which overwrites files that are in the archive and keeps the rest. Loading is not atomic:\n"
         "other processes see the files appear one by one.\n\n"
         "  coterie load /var/backups/tree.tar\n  coterie load tree.tar.zst --into /mnt/coterie/old\n",
         cli_load},
        {"conflicts", "[list | show | diff | apply | drop | forget] [ID… | PATH… | --all] [--kept] [--db DATABASE] [--json]",
         "list and restore changes discarded after a partition",
         "Before a node takes over another history, it saves the final state of each path that it would lose in DATABASE-conflicts.\n"
         "Name a record by its ID (EPOCH-SEQUENCE is enough if it is unique) or its PATH. For diff and apply, a PATH includes what is below it.\n"
         "The NODE column of the list is the node that made the change, or - if that is unknown.\n\n"
         "  list                 the open records of this node, and other nodes that hold some (the default)\n"
         "  show ID [--content]  details of the saved version, or its content\n"
         "  diff ID              what apply would change\n"
         "  apply ID [--keep]    restore the saved version and keep the replaced one; drop the record unless --keep is given\n"
         "  drop ID              delete the record\n"
         "  forget NODE          end the alarm about a node that is gone for good; NODE is its id\n"
         "  --kept               use the versions that raise no alarm: replaced, superseded, or saved as a precaution\n\n"
         "  coterie conflicts\n  coterie conflicts diff /app/config\n  coterie conflicts apply --all\n  coterie conflicts --kept\n"
         "  coterie conflicts drop --all --kept\n",
         cli_conflicts},
        {"doctor", "[--config FILE] [--corosync-conf FILE] [--json]", "diagnose problems and suggest remedies",
         "Checks the daemon, its mount, the database and its disk, crash reports, corosync's quorum settings, timeouts, MTU, ring and\n"
         "links, the members, the clocks and the kernel. Without a daemon it checks what it can and lists what it skipped. The exit\n"
         "status is 1 if there is a fault; advice does not count.\n\n"
         "  --config FILE         coteried's configuration, used if no daemon is running (/etc/coterie/coterie.conf)\n"
         "  --corosync-conf FILE  corosync's configuration (/etc/corosync/corosync.conf)\n\n"
         "  coterie doctor\n  coterie doctor --json | jq -r '.[].finding'\n",
         cli_doctor},
        {"top", "[--interval SECONDS] [--count N] [--json]", "show live activity",
         "Shows rates, members, and the latency of requests, flushes and replication. Press q to quit. If standard output is not a\n"
         "terminal, prints one line per interval.\n\n"
         "  --interval SECONDS  time between updates (1)\n"
         "  --count N           exit after N updates\n"
         "  --json              one object per line\n\n"
         "  coterie top\n  coterie top --count 3 --interval 0.5\n",
         cli_top},
        {"watch", "[PATH…] [--since POSITION] [--exec COMMAND] [--count N] [--json]",
         "follow changes to the tree and show who made them",
         "Prints a line for each change on any node until interrupted: in the given files and directories, or in the whole tree. A PATH\n"
         "is either below the mount point or relative to the root of the tree, as printed. A gap line means that changes are missing up\n"
         "to the position that it shows.\n\n"
         "  --since POSITION  begin after this position (EPOCH.SEQUENCE, from an earlier line) instead of now\n"
         "  --exec COMMAND    run COMMAND in a shell for each line, one at a time, with COTERIE_PATH, COTERIE_KIND, COTERIE_POSITION and others set\n"
         "  --count N         exit after N lines\n"
         "  --json            one object per line\n\n"
         "  coterie watch /mnt/coterie/app\n  coterie watch --since 3.1042 --json | jq -r .path\n"
         "  coterie watch /haproxy --exec 'systemctl reload haproxy'\n",
         cli_watch},
        {"history", "[PATH] [--since WHEN] [--json] | forget PATH", "list who changed what, also for deleted paths",
         "Lists the versions that this node keeps of PATH and everything below it, or of the whole tree, oldest first. PATH need not exist any more.\n"
         "WHEN is a position (3.1042), a time (2026-11-30 18:05), or a duration (10m ago). Only root and the daemon's user can read the history.\n\n"
         "  --since WHEN  only later changes\n"
         "  forget PATH   remove the versions of PATH and everything below it, on all nodes; replace or delete a leaked secret first\n"
         "  --no-follow   take PATH as written, even if a directory in it is now a symlink\n\n"
         "  coterie history /mnt/coterie/app --since '2h ago'\n  coterie history forget /mnt/coterie/app/password\n",
         cli_history},
        {"show", "PATH --at WHEN", "print a file as it was",
         "Prints the content that a file had, or the target of a symlink. WHEN is as for coterie history.\n\n"
         "  --at WHEN    the point in time; a position includes its own change\n"
         "  --no-follow  take PATH as written, even if a directory in it is now a symlink\n\n"
         "  coterie show /mnt/coterie/app/app.conf --at '10m ago'\n",
         cli_show},
        {"diff", "PATH [--from WHEN] [--to WHEN]", "show how a file or directory changed",
         "Prints a unified diff, and changes of type, mode, owner and xattrs. WHEN is as for coterie history.\n\n"
         "  --from WHEN  the old state (just before the last change)\n"
         "  --to WHEN    the new state (now)\n"
         "  --no-follow  take PATH as written, even if a directory in it is now a symlink\n\n"
         "  coterie diff /mnt/coterie/app/app.conf\n  coterie diff /mnt/coterie/app --from '1d ago'\n",
         cli_diff},
        {"revert", "PATH --to WHEN [--dry-run] [--partial] [--json]", "bring a file, a directory or the tree back to an earlier state",
         "Restores what was changed or deleted since WHEN, and deletes what was created, in one transaction. Above the size limit of a\n"
         "transaction it uses several and says so. A revert can itself be reverted. If a version is missing, nothing is changed.\n\n"
         "  --to WHEN    the point in time, as for coterie history\n"
         "  --dry-run    only list what would change\n"
         "  --partial    if versions are missing, restore the rest; the exit status is still 1\n"
         "  --no-follow  take PATH as written, even if a directory in it is now a symlink\n\n"
         "  coterie revert /mnt/coterie/app --to '10m ago' --dry-run\n  coterie revert /mnt/coterie --to 3.1042\n",
         cli_revert},
        {"bench", "write DIRECTORY [OPTIONS] | stream TARGET [OPTIONS]", "measure writes to a directory, or to a tape or pipe",
         "write replaces files and counts the bytes that reach the disk.\n\n"
         "  --size SIZE|MIN..MAX  size of each file, up to 64M (64K)\n"
         "  --max-bytes SIZE      stop after writing SIZE (64M)\n"
         "  --max-time SECONDS    time limit (30)\n"
         "  --interval SECONDS    time between output lines (1)\n"
         "  --threads N           number of writers (1)\n"
         "  --files N             files per writer, rewritten in turn (16)\n"
         "  --fsync               fsync each file before it is closed\n"
         "  --text                write compressible text instead of pseudo-random bytes\n"
         "  --json                one object per line\n\n"
         "stream writes random 4 MiB chunks as coterie repo export would: to a temporary file of that name, to - for standard output, or to\n"
         "a device, whose content is lost. It takes --max-bytes (4G), --max-time, --interval, --json and:\n\n"
         "  --commit-bytes SIZE   flush the data and write a catalog after every SIZE (128G)\n"
         "  --overwrite           write to a block device that is not blank\n\n"
         "  coterie bench write /mnt/coterie/tmp --size 64K --max-time 10\n"
         "  coterie bench stream /dev/null --max-bytes 1G\n",
         cli_bench},
        {"probe-sync", "DIRECTORY [--seconds N] [--apply FILE] [--json]",
         "measure the cost of durable writes and recommend settings",
         "  --seconds N   total duration (30)\n"
         "  --apply FILE  write the recommended settings to a configuration file, keeping its other lines\n\n"
         "  coterie probe-sync /var/lib/coterie\n  coterie probe-sync /var/lib/coterie --seconds 60 --apply /etc/coterie/coterie.conf\n",
         cli_probe_sync},
        {"metrics", "[--json]", "print metrics in the Prometheus text format", "  coterie metrics\n", cli_metrics},
        {"trace", "[--crash]", "show the daemon's recent internal events",
         "Each line has a time, in seconds of the monotonic clock, and an event. --crash shows the report that a crashed daemon left in\n"
         "its run directory: the cause and its last events.\n\n  coterie trace | tail\n  coterie trace --crash\n",
         cli_trace},
        {"restart", "[--within SECONDS]", "replace the daemon with the installed binary, without unmounting",
         "Open files, mounts, watches and locks survive, after a short pause. The configuration file is reloaded. If the new daemon\n"
         "cannot start or has not taken over in time (--within, 30 seconds by default), the old one keeps running.\n\n"
         "  coterie restart\n",
         cli_restart},
        {"stop", "", "stop the daemon and wait for it to exit", "  coterie stop\n", cli_stop},
        {"completion", "bash | zsh | fish", "print a shell completion script",
         "  source <(coterie completion bash)\n  coterie completion fish > coterie.fish\n", cli_completion},
        {"version", "[--json]", "print the version", "  coterie version\n", cli_version},
};
const size_t cli_commands_n = ARRAY_LEN(cli_commands);
