/** Runs units under a lab machine's systemd. */

/** A script that installs and starts a unit, and appends its output to `log`. */
export function startScript(name: string, unit: string, log: string): string {
  return `cat >/run/units/${name}.service <<'UNIT'
${unit}
UNIT
printf '[Service]\\nStandardOutput=append:%s\\n' "${log}" >>/run/units/${name}.service
systemctl start ${name}`;
}

/**
 * A script that runs another program with a unit's preparations and restrictions. Its output goes where the script's
 * goes.
 * @param unit a unit file, followed by further settings and the program's `ExecStart`
 */
export function serviceScript(unit: string): string {
  const lines = unit.slice(unit.indexOf("[Service]")).split("\n");
  const kept = lines.filter(
    (line) => !/^(?:Type|Watchdog\w+|Exec(?:Start|StartPost|Stop)|Restart|WantedBy)=|^\[Install]/.test(line),
  );
  const start = lines.findLast((line) => line.startsWith("ExecStart="));
  return startScript("confined", [...kept, start].join("\n"), "$(readlink /proc/$$/fd/1)");
}
