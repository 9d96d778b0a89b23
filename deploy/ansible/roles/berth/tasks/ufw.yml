- name: Allow Berth in ufw
  ansible.builtin.command:
    argv: [ufw, allow, "{{ item }}"]
  environment:
    LC_ALL: C
  loop: "{{ berth_firewall_services }}"
  register: berth_ufw
  changed_when: "'Rule' in berth_ufw.stdout"
