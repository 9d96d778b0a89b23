/** Runs in a machine with its own kernel, because the device resets whatever has it. */
import { expect, it } from "vitest";
import { Installation, startLibvirt } from "../lab/hypervisor.ts";
import { Lab } from "../lab/lab.ts";

it("`fleet init --watchdog` gives the dead-man softdog, and the fleet time for a reset", {
  timeout: 600_000,
}, async () => {
  await using lab = await Lab.start();
  const berth = new Installation(`${lab.directory}/berth`);
  const [host] = await Promise.all([lab.boot("h1"), berth.build()]);
  await startLibvirt(host, berth);
  await host.run(`
    mkdir -p /usr/lib/berth; ln -sfn ${berth.directory} /usr/lib/berth/current
    for unit in berth-agent.service berth-dead-man.service; do
      sed 's|@BERTH@|${berth.directory}|' ${berth.directory}/deploy/systemd/$unit | tee /run/units/$unit >/etc/systemd/system/$unit
    done
    ln -s /etc/systemd/system/berth-dead-man.service.d /run/units`);
  // The machine shares the test machine's root directory, which may have a container's marker file.
  const answer = (isContainer: boolean) => host.run(`ln -sf ${isContainer} /usr/bin/systemd-detect-virt`);
  await answer(true);
  expect(await host.run("! berth fleet init --watchdog 2>&1", { timeoutMs: 200_000 })).toContain("is a container");
  await answer(false);
  expect(await host.run("berth fleet init --watchdog 2>&1", { timeoutMs: 400_000 })).toContain("lan-watchdog");
  const device = () => host.run("cd /sys/class/watchdog/watchdog0; echo $(cat state timeout)");
  await expect.poll(device, { timeout: 60_000 }).toBe("active 5");

  // After a boot, the module may be loaded with its default timeout.
  await host.run(
    "systemctl stop berth-agent berth-dead-man; rmmod softdog; modprobe softdog; systemctl start berth-dead-man",
  );
  await expect.poll(device, { timeout: 60_000 }).toBe("active 5");
});
