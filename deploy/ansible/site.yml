# ansible-playbook -i HOSTS deploy/ansible/site.yml -e berth_package=berth_VERSION_amd64.deb
#
# One host after the other, so that an upgrade never takes more than one from the fleet. The first host founds it, the others join.
- name: Install Berth on every hypervisor host
  hosts: all
  become: true
  serial: 1
  roles:
    - berth
