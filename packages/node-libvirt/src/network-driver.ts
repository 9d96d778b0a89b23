/** Network calls and events that survive a restart of `virtnetworkd`. */
import type { Channel } from "./channel.ts";
import { type EventRoute, eventLifecycle, eventSubscriber, type Subscription } from "./events.ts";
import type { Network } from "./handle.ts";
import { type NetworkLifecycleEvent, networkLifecycle, networkLifecycleEvent, networkProcedures } from "./network.ts";
import { bind, type Methods } from "./procedure.ts";
import { SecondaryDriver, type SecondaryDriverInit } from "./secondary-driver.ts";

export interface Networks extends Methods<typeof networkProcedures> {
  /**
   * Calls `listener` for each lifecycle event of `network`, or of all networks. Events stop when the network daemon
   * restarts; the next network call then renews the subscription and calls `onGap`.
   */
  onLifecycle(
    listener: (event: NetworkLifecycleEvent) => void,
    network?: Network,
    onGap?: () => void,
  ): Promise<Subscription>;
}

interface Subscriber {
  readonly register: (channel: Channel) => Promise<void>;
  readonly onGap: (() => void) | undefined;
}

export function networkDriver(primary: Channel, open: SecondaryDriverInit["open"], route: EventRoute): Networks {
  const subscribers = new Set<Subscriber>();
  const subscribe = eventSubscriber(networkLifecycle, route);
  const driver = new SecondaryDriver(primary, {
    open,
    async onReopened(channel) {
      for (const { register, onGap } of subscribers) {
        await register(channel);
        onGap?.();
      }
    },
  });
  return {
    ...bind(driver, networkProcedures),
    async onLifecycle(listener, network, onGap) {
      let current: { subscription?: Subscription } | undefined;
      const register = async (channel: Channel) => {
        const own: typeof current = {};
        current = own;
        own.subscription = await subscribe(channel, [eventLifecycle, network], (message) => {
          if (current === own) listener(networkLifecycleEvent(message));
        });
      };
      const subscriber = { register, onGap };
      await driver.use(register);
      subscribers.add(subscriber);
      return {
        async unsubscribe() {
          const subscription = current?.subscription;
          current = undefined;
          subscribers.delete(subscriber);
          await subscription?.unsubscribe();
        },
      };
    },
  };
}
