# One entry for each guest. `hosts` is a class expression: the guest runs on exactly one host for which it holds.
shop1: { cpus: 2, memory_kib: 2097152, disk_mb: 20480, hosts: any }
shop2: { cpus: 2, memory_kib: 2097152, disk_mb: 20480, hosts: any }
orders: { cpus: 4, memory_kib: 8388608, disk_mb: 102400, hosts: rack_a }
