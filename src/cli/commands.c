/* commands.c: the table. */
#include "cli.h"

const struct cli_command cli_commands[] = {
        {"status", "[--json]", "what the daemon is doing", "  coterie status\n  coterie status --json | jq .counters.log_bytes\n",
         cli_status},
        {"members", "[--json]", "the members of the view", "  coterie members\n", cli_members},
        {"locks", "[--json]", "who holds a lock or waits for one, on all nodes",
         "Locks of flock(2) and fcntl(2), and leases. What the kernel keeps by itself (all with posix_locks=local, else flock(2) of directories) is shown for this\n"
         "node alone, as /proc/locks has it: without its age, of F_OFD_SETLK without its process.\n\n  coterie locks\n",
         cli_locks},
        {"lock", "NAME [--ttl DURATION] [--wait[=DURATION]] -- COMMAND…",
         "run a command while this node holds a lease: one at a time in the cluster",
         "The lease is given up when COMMAND ends, whose exit status is that of coterie (128 and the signal's number if one ended it). While it runs\n"
         "the lease is kept. When that does not succeed (no quorum for too long, the daemon ended) COMMAND gets SIGTERM while the lease still is its\n"
         "own, SIGKILL at the end of it, and the exit status is 1. In its environment are COTERIE_LOCK_NAME and COTERIE_LOCK_TOKEN: a number that is higher\n"
         "each time the lease is granted, so that what COMMAND writes to can refuse an older one. SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 are\n"
         "passed on: to all processes of COMMAND, or to COMMAND alone when standard input is a terminal. Whoever is killed with SIGKILL leaves the lease\n"
         "to the processes of COMMAND that still have its connection open, at most for the time to live.\n\n"
         "  --ttl DURATION     how long the lease holds if nobody keeps it: 1s to 24h (30s). Others get it at the latest an eighth later\n"
         "  --wait[=DURATION]  wait for it, in turn; else it is refused at once if another has it, with exit status 1\n\n"
         "A DURATION is like 500ms, 30s, 5min, 1h.\n\n"
         "  coterie lock backup -- /usr/local/sbin/backup --full\n"
         "  coterie lock deploy --ttl 10s --wait=5min -- sh -c 'echo $COTERIE_LOCK_TOKEN; make deploy'\n",
         cli_lock},
        {"cluster",
         "init [NAME] | init --db FILE | join --db FILE | leave [--force] | conf put FILE|install|reload | remove NODE | rename NODE NAME | upgrade | force-quorum",
         "found a cluster, join one, leave it; corosync.conf in the tree",
         "init makes this node the founder: its tree becomes the cluster's, and empty nodes receive it. Once per cluster, on one node. Asked\n"
         "of the running daemon (NAME, if given, must be corosync's cluster_name), or done to a database that is not in use. A database that\n"
         "was used with --standalone needs no init.\n"
         "join checks that the database is empty, or makes an empty one: such a node receives the tree when coteried starts.\n"
         "leave stops this node's daemon, unless the others would have no quorum without it.\n"
         "conf put takes a corosync.conf into the tree, as corosync.conf at its top, with a version above the old one; conf install, on every\n"
         "node, puts it from there into /etc/corosync; conf reload, on one, has corosync read it, if every member has installed it.\n"
         "remove and rename edit the file in the tree (NODE: an id or a name); install and reload follow.\n"
         "upgrade raises the feature level once every configured node runs a version that knows it. There is no way back.\n"
         "force-quorum makes this node writable without the nodes that it waits for. Make sure first that they are switched off.\n\n"
         "  coterie cluster init\n  coterie cluster init --db /var/lib/coterie/tree.db\n  coterie cluster join --db /var/lib/coterie/tree.db\n",
         cli_cluster},
        {"sync", "[--checkpoint]", "wait until everything is on the medium",
         "With --checkpoint everything is brought home to the database as well, so that plain sqlite3 reads it.\n\n  coterie sync\n  "
         "coterie sync --checkpoint\n",
         cli_sync},
        {"get", "[NAME] [--verbose] [--json]", "show settings",
         "With --verbose: who set each setting of scope cluster last, and when (the same is in --json).\n\n"
         "  coterie get\n  coterie get sync_level\n  coterie get --verbose\n",
         cli_get},
        {"set", "NAME=VALUE…", "change settings",
         "Settings of scope cluster are replicated and kept; those of scope mount hold until the daemon ends: to keep one, write it to "
         "the\n"
         "configuration file. An empty value restores the default of a cluster setting.\n"
         "All are checked first, then set one by one, those of the cluster first. If one fails, those set before it are named.\n\n"
         "  coterie set sync_level=file\n  coterie set file_size_max=32M\n",
         cli_set},
        {"usage", "[--json]", "who owns how much of the tree, and how much he may",
         "By owner of inodes, who owns most first; sizes are those that df adds up. The settings user_size_max and user_inodes_max limit what each user other\n"
         "than root may own: who is at his limit gets EDQUOT (\"Disk quota exceeded\"), and may still remove and shorten files.\n\n"
         "  coterie usage\n  coterie set user_size_max=100M user_inodes_max=10000\n",
         cli_usage_by_user},
        {"log", "[--append [--tag TAG] [MESSAGE…]] [--severity SEVERITY] [--since TIME] [-n N] [--follow] [--json]", "the cluster log",
         "Messages of all nodes, in one order, kept on each: the newest that log_entries_max and log_bytes_max have room for. The same message of a node\n"
         "again is counted. The daemons tell of members that come and go, of time without quorum and of conflicts.\n\n"
         "  --append             add MESSAGE, or each line of standard input; --tag TAG says who speaks (the user)\n"
         "  --severity SEVERITY  of the message (info); else: show only these and worse: emerg, alert, crit, err, warning, notice, info, debug\n"
         "  --since TIME         show what came later: 90s, 10m, 2h or 3d ago, 2026-11-30, '2026-11-30 18:05' (a Z behind it: UTC)\n"
         "  -n N                 show the newest N\n"
         "  --follow             and what comes, until ^C\n"
         "  --json               an array; with --follow one object per line\n\n"
         "  coterie log --append --severity warning --tag backup it takes long\n  coterie log -n 20 --severity warning\n  coterie log --since 2h --json\n",
         cli_log},
        {"node", "set KEY VALUE | unset KEY | get [NODE [KEY]] [--json]", "what nodes say of themselves",
         "Keys with short values that a node sets for itself and all see: in memory only, gone when the node leaves or its daemon ends. NODE: a name, a\n"
         "number, or self. The same as files: .coterie/nodes/NODE/KEY.\n\n"
         "  coterie node set role standby\n  coterie node get\n  coterie node get self role\n",
         cli_node},
        {"check", "DATABASE [--json]", "check a database that is not in use",
         "Prints one line per fault. Exit code 0: none; 1: faults, or it cannot be checked.\n\n  coterie check /var/lib/coterie/tree.db\n",
         cli_check},
        {"backup", "FILE [--replace] [--json]", "the whole state into one file, while the daemon runs",
         "The state at one position of the history: tree, settings, results of requests. The file has mode 0600, is verified after it was written, and\n"
         "appears under its name only then. A file that is there already is not overwritten, unless with --replace.\n\n"
         "  coterie backup /var/backups/coterie.backup\n  coterie backup /var/backups/coterie.backup --replace\n",
         cli_backup},
        {"restore", "FILE --db DATABASE [--json]", "make a database from a backup",
         "The database and the files beside it must not be there. It belongs to no cluster: coteried --standalone just uses it; `coterie cluster init\n"
         "--db` makes it the founder of a new cluster; started as a member of a cluster, it receives that cluster's tree.\n\n"
         "  coterie restore /var/backups/coterie.backup --db /var/lib/coterie/tree.db\n",
         cli_restore},
        {"dump", "[FILE] [--from BACKUP] [--json]", "the tree as a tar archive, while the daemon runs",
         "The tree at one position of the history, with owners, modes, times, hard links, holes, extended attributes and ACLs, in pax format, to FILE or\n"
         "standard output. Sockets are left out. With --from it comes from a backup instead of the daemon.\n\n"
         "  coterie dump | zstd > tree.tar.zst\n  coterie dump /var/backups/tree.tar\n  coterie dump --from coterie.backup | tar -t\n",
         cli_dump},
        {"load", "[FILE] [--into DIRECTORY] [--merge] [--json]", "lay a tar archive into the tree",
         "From FILE or standard input, also compressed, into the mounted tree or another directory. That must be empty, unless --merge is given: then\n"
         "what the archive has replaces what is there, and the rest stays. Not one step: others see the files come.\n\n"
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
        {"doctor", "[--config FILE] [--corosync-conf FILE] [--json]", "what is wrong here, or about to be, and the remedy",
         "Looks at the daemon, its mount, database and disk with its mount options, at what a crash left, at corosync's quorum settings, time-outs and MTU, at\n"
         "its ring and links, the members and their clocks, the clock and the kernel. Without a daemon it says what it cannot see, and looks at the rest. Exit code 0: nothing\n"
         "is at fault (there may be advice); 1: something is.\n\n"
         "  --config FILE         of coteried, asked where no daemon is (/etc/coterie/coterie.conf)\n"
         "  --corosync-conf FILE  (/etc/corosync/corosync.conf)\n\n"
         "  coterie doctor\n  coterie doctor --json | jq -r '.[].finding'\n",
         cli_doctor},
        {"top", "[--interval SECONDS] [--count N] [--json]", "what the daemon does now",
         "Rates between two looks at its counters, the members, and how long requests, flushes and the parts of replication took; q ends it. Where standard\n"
         "output is no terminal, a line per look.\n\n"
         "  --interval SECONDS  between two looks (1)\n"
         "  --count N           end after so many\n"
         "  --json              one object per line\n\n"
         "  coterie top\n  coterie top --count 3 --interval 0.5\n",
         cli_top},
        {"watch", "[PATH…] [--since POSITION] [--exec COMMAND] [--count N] [--json]",
         "what changes in the tree, as it changes, and who did it",
         "A line for every change on any node, until it is interrupted: of these files and directories, and of what is below them, or of all. A PATH is below\n"
         "the mountpoint, or as the lines have it. A gap says that changes are missing from here on, and up to which position.\n\n"
         "  --since POSITION  begin after this position (EPOCH.SEQUENCE, from an earlier line) instead of now\n"
         "  --exec COMMAND    run it in a shell for each line, one after the other, with COTERIE_PATH, COTERIE_KIND, COTERIE_POSITION and others set\n"
         "  --count N         end after so many\n"
         "  --json            one object per line\n\n"
         "  coterie watch /mnt/coterie/app\n  coterie watch --since 3.1042 --json | jq -r .path\n"
         "  coterie watch /haproxy --exec 'systemctl reload haproxy'\n",
         cli_watch},
        {"bench", "write DIRECTORY [OPTIONS]", "write files and count the bytes to disk",
         "  --size SIZE|MIN..MAX  of a file, up to 64M (64K)\n"
         "  --max-bytes SIZE      stop after so many (64M)\n"
         "  --max-time SECONDS    stop after so long (30)\n"
         "  --interval SECONDS    a line so often (1)\n"
         "  --threads N           writers (1)\n"
         "  --files N             files per writer, rewritten in turn (16)\n"
         "  --fsync               fsync each file before it is closed\n"
         "  --text                text that compresses, instead of pseudo-random bytes\n"
         "  --json                one object per line\n\n"
         "  coterie bench write /mnt/coterie/tmp --size 64K --max-time 10\n",
         cli_bench},
        {"probe-sync", "DIRECTORY [--seconds N] [--apply FILE] [--json]",
         "measure what durability costs on a volume, and what to use there",
         "  --seconds N   how long altogether (30)\n"
         "  --apply FILE  write what is recommended to a configuration file; its other lines stay\n\n"
         "  coterie probe-sync /var/lib/coterie\n  coterie probe-sync /var/lib/coterie --seconds 60 --apply /etc/coterie/coterie.conf\n",
         cli_probe_sync},
        {"metrics", "[--json]", "counters and gauges in Prometheus' text format", "  coterie metrics\n", cli_metrics},
        {"trace", "[--crash]", "the last moves of the daemon's state machines",
         "Time, in seconds of the monotonic clock, and event. With --crash what a daemon has left in its run directory that crashed: what it died of, and\n"
         "its last events.\n\n  coterie trace | tail\n  coterie trace --crash\n",
         cli_trace},
        {"stop", "", "stop the daemon and wait until it has ended", "  coterie stop\n", cli_stop},
        {"completion", "bash | zsh | fish", "a completion script for the shell",
         "  source <(coterie completion bash)\n  coterie completion fish > coterie.fish\n", cli_completion},
        {"version", "[--json]", "the version of this program", "  coterie version\n", cli_version},
};
const size_t cli_commands_n = ARRAY_LEN(cli_commands);
