# Added by deploy/compose.sh if this machine has /dev/kvm. Without it, QEMU emulates the CPU.
x-kvm: &kvm
  devices: ["/dev/kvm:/dev/kvm"]
services:
  h1: *kvm
  h2: *kvm
  h3: *kvm
