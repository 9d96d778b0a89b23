# ansible-playbook -i HOSTS deploy/ansible/site.yml -e berth_package=berth_VERSION_amd64.deb
#
# Hosts are handled one at a time, so that an upgrade takes at most one out of the fleet. The first host creates the
# fleet, and the others join it.
- name: Install Berth on every hypervisor host
  hosts: all
  become: true
  serial: 1
  roles:
    - berth
