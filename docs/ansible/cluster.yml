# Sets up a Coterie cluster that shares nginx's configuration; see guide/automation.md.
# Put Coterie's packages and corosync's key (authkey) into the directory "files" beside this file.
# The variable direct_port sets the option of that name. Without it, the playbook opens no port.
- name: Set up a Coterie cluster
  hosts: coterie
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    cluster_name: example
    first_corosync_conf: |
      totem {
          version: 2
          cluster_name: {{ cluster_name }}
          config_version: 1
          transport: knet
          crypto_cipher: aes256
          crypto_hash: sha256
          token: 3000
      }
      quorum {
          provider: corosync_votequorum
      }
      logging {
          to_syslog: yes
      }
      system {
          allow_knet_handle_fallback: yes
      }
      nodelist {
      {% for host in groups['coterie'] %}
          node {
              nodeid: {{ hostvars[host].node_id }}
              name: {{ hostvars[host].inventory_hostname_short }}
              ring0_addr: {{ hostvars[host].node_address }}
          }
      {% endfor %}
      }
  tasks:
    - name: Install Debian's packages
      ansible.builtin.apt:
        name: [corosync, nginx, curl, procps]

    - name: Copy Coterie's packages
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /var/cache/
        mode: "0644"
      loop: &packages "{{ query('fileglob', 'coteried_*.deb') + query('fileglob', 'coterie_*.deb') }}"

    - name: Install Coterie's packages
      ansible.builtin.apt:
        deb: "/var/cache/{{ item | basename }}"
      loop: *packages

    - name: Install corosync's key
      ansible.builtin.copy:
        src: authkey
        dest: /etc/corosync/authkey
        mode: "0400"
      diff: false
      notify: Restart corosync

    # Once the cluster exists, `coterie cluster conf apply` changes this file. So a node keeps the
    # one that it has, and a reinstalled node gets that of another node.
    - name: Read corosync.conf
      ansible.builtin.slurp:
        src: /etc/corosync/corosync.conf
      register: installed

    - name: Install corosync.conf
      vars:
        ours: '(?m)^\s*cluster_name:\s*{{ cluster_name | regex_escape }}\s*$'
        in_use: >-
          {{ ansible_play_hosts | map('extract', hostvars, ['installed', 'content'])
             | map('b64decode') | select('search', ours) | list }}
      when: installed.content | b64decode is not search(ours)
      ansible.builtin.copy:
        content: "{{ (in_use + [first_corosync_conf]) | first }}"
        dest: /etc/corosync/corosync.conf
        mode: "0644"
      notify: Restart corosync

    # An interrupted run may have installed the file without restarting corosync.
    - name: Find out whether corosync still runs with another file
      ansible.builtin.command: corosync-cmapctl -g totem.cluster_name
      register: running
      failed_when: false
      changed_when: "' = ' in running.stdout and not running.stdout.endswith(' = ' ~ cluster_name)"
      notify: Restart corosync

    - name: Restart corosync now, if its files have changed
      ansible.builtin.meta: flush_handlers

    - name: Set the direct port
      ansible.builtin.lineinfile:
        path: /etc/coterie/coterie.conf
        regexp: '^\s*direct[-_]port\s*='
        line: direct_port = {{ direct_port }}
      when: direct_port is defined

    # The unit may use the network only after a reload that finds direct_port.
    - name: Start the services
      ansible.builtin.systemd:
        daemon_reload: true
        name: "{{ item }}"
        state: started
        enabled: true
      loop: [corosync, coterie, nginx]

    - name: Found the tree, unless the cluster has one
      ansible.builtin.command: coterie cluster init --if-needed --json
      register: result
      changed_when: &changed result.rc == 0 and (result.stdout | from_json).changed

    - name: Wait until the tree is writable
      ansible.builtin.command: coterie status --wait 2min --json
      register: status
      changed_when: false

    # This unmounts the tree for a moment, so the nodes take turns.
    - name: Restart a daemon that runs with another direct port
      ansible.builtin.shell: systemctl restart coterie && coterie status --wait 2min
      when:
        - direct_port is defined
        - (status.stdout | from_json).cluster.direct_port | default(0) != direct_port | int
      throttle: 1

    # The definition says which files belong to each node, so a new node needs that of the others.
    - name: Look for nginx's definition
      ansible.builtin.stat:
        path: &definition /etc/coterie/services.d/nginx.conf
      register: definition

    - name: Read nginx's definition
      ansible.builtin.slurp:
        src: *definition
      when: definition.stat.exists
      register: text
      no_log: true

    - name: Create the directory for definitions
      ansible.builtin.file:
        path: /etc/coterie/services.d
        state: directory
        mode: go-w

    - name: Give the definition to new nodes
      vars:
        sources: >-
          {{ ansible_play_hosts
             | zip(ansible_play_hosts | map('extract', hostvars, ['definition', 'stat', 'exists']))
             | selectattr(1) | map('first') | list }}
      when: not definition.stat.exists and sources | length > 0
      ansible.builtin.copy:
        content: "{{ hostvars[sources[0]].text.content | b64decode }}"
        dest: *definition
        mode: "{{ hostvars[sources[0]].definition.stat.mode }}"
      diff: false

    # The first node's files go into the tree, and the others receive them. A reinstalled node must
    # come before the others, because they wait for it. --delete saves and removes the files that
    # only a new node has, such as a default site that was removed from the tree.
    - name: Adopt nginx on new nodes
      ansible.builtin.command:
        cmd: coterie service adopt nginx --yes --delete
        creates: /var/lib/coterie-service/nginx/installed*
      throttle: 1

    - name: Complete or update nginx's set-up
      ansible.builtin.command: coterie service adopt nginx --yes --json
      throttle: 1
      register: result
      changed_when: *changed

    # All nodes share the file, so one of them changes it.
    - name: Allow larger uploads
      ansible.builtin.command:
        cmd: coterie put /etc/cluster.d/nginx/conf.d/uploads.conf --mode 0644 --json
        stdin: client_max_body_size 16m;
      run_once: true
      register: result
      changed_when: *changed

    - name: Wait for the rollout
      ansible.builtin.command: coterie service wait nginx --exact
      run_once: true
      changed_when: false

  handlers:
    - name: Restart corosync
      ansible.builtin.systemd:
        name: corosync
        state: restarted
