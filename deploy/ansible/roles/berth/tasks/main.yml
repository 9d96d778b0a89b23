- name: Check that berth_package is set
  ansible.builtin.assert:
    that: berth_package | length > 0
    fail_msg: "Set berth_package to the file that deploy/deb.sh has built."

- name: Check berth_firewall
  ansible.builtin.assert:
    that: berth_firewall in ["", "firewalld", "ufw"]
    fail_msg: "Set berth_firewall to firewalld or ufw, or leave it empty."

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ berth_package }}"
    dest: /var/cache/berth.deb
    mode: "0644"

# Downgrades are allowed, so that the role can also roll back.
- name: Install or upgrade Berth
  ansible.builtin.apt:
    deb: /var/cache/berth.deb
    allow_downgrade: true
    install_recommends: false

- name: Open the ports in the firewall
  ansible.builtin.include_tasks: "{{ berth_firewall }}.yml"
  when: berth_firewall | length > 0

- name: Write the configuration
  ansible.builtin.copy:
    content: "{{ berth_config | to_nice_yaml }}"
    dest: /etc/berth/conf.d/ansible.yaml
    mode: "0644"
  register: berth_settings
  when: berth_config | length > 0

# Both services read the configuration at start-up. Guests keep running, and inactive services are not started.
- name: Restart Berth to apply the configuration
  ansible.builtin.command:
    cmd: systemctl try-restart {{ item }}
  loop: [berth-dead-man.service, berth-agent.service]
  changed_when: true
  when: berth_settings is changed

- name: Copy the policy
  ansible.builtin.copy:
    src: "{{ berth_policy is directory | ternary(berth_policy ~ '/', berth_policy) }}"
    dest: "/etc/berth/policy/{{ berth_policy is directory | ternary('', 'promises.cf') }}"
    mode: "0644"
    directory_mode: "0755"
  when: berth_policy | length > 0

- name: Create the fleet
  ansible.builtin.command:
    cmd: berth fleet init {{ ('--profile ' ~ berth_profile) if berth_profile else '' }}
    creates: /var/lib/berth/fleet.json
  when: inventory_hostname == berth_founder

- name: Check whether this host belongs to a fleet
  ansible.builtin.stat:
    path: /var/lib/berth/fleet.json
  register: berth_fleet

- name: Create a join token
  ansible.builtin.command:
    cmd: berth token create --ttl 10m
  delegate_to: "{{ berth_founder }}"
  register: berth_token
  changed_when: true
  no_log: true
  when: not berth_fleet.stat.exists

- name: Join the fleet
  ansible.builtin.command:
    cmd: berth fleet join - {{ berth_join_options }}
    stdin: "{{ berth_token.stdout }}"
    creates: /var/lib/berth/fleet.json
  no_log: true
  when: not berth_fleet.stat.exists

# Continue with the next host only when this one renews its lease again. A restart's long lease does not prove that.
- name: Wait until this host holds its lease
  ansible.builtin.command:
    cmd: berth status -o json
  register: berth_status
  changed_when: false
  retries: 60
  delay: 2
  vars:
    berth_lease: "{{ (berth_status.stdout | from_json)['items'][0].lease }}"
  until: berth_status.rc == 0 and berth_lease.held and berth_lease.voters_heard >= berth_lease.voters_needed
