/** Imitates the privileges and file system restrictions of a unit file, because the lab's machines have no systemd. */

/**
 * A script that runs the service and restarts it. It applies `ProtectSystem=strict` with its exceptions, `PrivateTmp`,
 * `ProtectKernelTunables`, the capability bounding set, `NoNewPrivileges`, `Nice`, `UMask` and `Environment`. It does
 * not filter system calls.
 */
export function serviceScript(unit: string): string {
  const lines = (key: string) =>
    unit.split("\n").flatMap((line) => (line.startsWith(`${key}=`) ? [line.slice(key.length + 1)] : []));
  const words = (key: string) => lines(key).flatMap((line) => line.split(" "));
  const is = (key: string, value: string) => lines(key).at(-1) === value;
  if (!is("ProtectSystem", "strict")) throw new Error("the lab runs only units with ProtectSystem=strict");

  const directories = [
    ...words("RuntimeDirectory").map((name) => `/run/${name}`),
    ...words("StateDirectory").map((name) => `/var/lib/${name}`),
    ...words("ConfigurationDirectory").map((name) => `/etc/${name}`),
  ];
  const writable = [...directories, ...words("ReadWritePaths").map((path) => path.replace(/^-/, ""))];
  const exempt = ["/dev", "/proc", ...(is("ProtectKernelTunables", "yes") ? [] : ["/sys"]), ...writable];
  const capabilities = words("CapabilityBoundingSet").map((name) => `+${name.replace("CAP_", "").toLowerCase()}`);
  const privileges = [
    `--bounding-set=-all,${capabilities}`,
    ...(is("NoNewPrivileges", "yes") ? ["--no-new-privs"] : []),
  ];
  const preparations = lines("ExecStartPre").flatMap((line) => /^-?\+(.*)/.exec(line)?.[1] ?? []);

  return `mkdir -p ${directories.join(" ")}
${preparations.join("\n")}
confine() {
  for path in ${writable.join(" ")}; do [ ! -e $path ] || mount -n --rbind $path $path; done
  for path in $(cut -d ' ' -f 2 /proc/mounts); do
    case $path/ in ${exempt.map((path) => `${path}/*`).join(" | ")} | /run/system/) ;; *) mount -cin -o remount,bind,ro $path ;; esac
  done
  ${is("ProtectKernelTunables", "yes") ? "mount -n --bind -o ro /proc/sys /proc/sys" : ""}
  ${is("PrivateTmp", "yes") ? "mount -n -t tmpfs tmpfs /tmp" : ""}
  unset TMPDIR
  umask ${lines("UMask").at(-1) ?? "0022"}
  while :; do
    nice -n ${lines("Nice").at(-1) ?? 0} setpriv ${privileges.join(" ")} env ${words("Environment").join(" ")} ${lines("ExecStart").at(-1)} ||
      echo "the service ended with status $?"
    sleep 1
  done
}
export -f confine
exec unshare --mount --propagation slave bash -ec confine
`;
}
