# firewalld notices a new service file after some seconds.
- name: Allow Berth in firewalld
  ansible.builtin.command:
    cmd: firewall-cmd --permanent {{ berth_firewall_zone and '--zone=' ~ berth_firewall_zone }} --add-service={{ item }}
  loop: "{{ berth_firewall_services }}"
  register: berth_firewalld
  changed_when: "'ALREADY_ENABLED' not in berth_firewalld.stderr"
  retries: 10
  delay: 2
  until: "'INVALID_SERVICE' not in berth_firewalld.stderr"

- name: Reload firewalld
  ansible.builtin.command:
    cmd: firewall-cmd --reload
  changed_when: true
  when: berth_firewalld is changed
