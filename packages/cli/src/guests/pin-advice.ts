export const pinAdvice =
  "Only their present host may run these guests. In a fleet, on_isolated=run_if_pinned keeps them running when that host loses its lease (docs/failover.md#guests-that-cannot-fail-over).";
