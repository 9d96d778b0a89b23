# Creates the guests of berth_guests, and gives them their size, labels, note and further disks. A second run changes
# nothing. It deletes no guest, label or disk. See docs/guests.md.
- name: Guests of a Berth fleet
  hosts: "{{ berth_signer | default(groups['all'][0]) }}"
  become: true
  gather_facts: false
  tasks:
    - name: Create each guest
      ansible.builtin.command:
        argv: "{{ ['berth', 'new', item.name, '--push', '--if-absent', '--output', 'json'] + size + item.new }}"
      vars:
        size: ["--memory", "{{ item.memory }}", "--cpus", "{{ item.cpus }}"]
      loop: "{{ berth_guests }}"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json)['items'][0].outcome != 'unchanged'

    - name: Wait until each guest has run
      ansible.builtin.command:
        argv: [berth, get, guests, "{{ item.name }}", --output, json]
      loop: "{{ berth_guests }}"
      register: result
      until: result.rc == 0 and (result.stdout | from_json)['items'][0].state == 'running' or '"stopped"' in result.stdout
      retries: 60
      delay: 2
      changed_when: false

    - name: Set each guest's size
      ansible.builtin.command:
        argv: [berth, set, "{{ item.name }}", "--memory={{ item.memory }}", "--cpus={{ item.cpus }}", --output, json]
      loop: "{{ berth_guests }}"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json)['items'][0].outcome != 'unchanged'

    - name: Set each guest's note and labels
      ansible.builtin.command:
        argv: "{{ ['berth', 'set', item.name, '--output', 'json'] + note + labels }}"
      vars:
        note: "{{ ['--note=' ~ item.note] if item.note is defined else [] }}"
        labels: "{{ item.labels | default([]) | map('regex_replace', '^', '--label=') | list }}"
      when: note or labels
      loop: "{{ berth_guests }}"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json)['items'][0].outcome != 'unchanged'

    - name: Attach further disks
      ansible.builtin.command:
        argv:
          [
            berth,
            attach,
            "{{ item.0.name }}",
            "--disk={{ item.1.size }}",
            "--target={{ item.1.target }}",
            --output,
            json,
          ]
      loop: "{{ berth_guests | subelements('disks', skip_missing=true) }}"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json)['items'][0].outcome != 'unchanged'
