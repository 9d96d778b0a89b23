export const pinAdvice =
  "Only their present host may run these guests. They do not fail over, and by default keep running when that host is cut off (docs/failover.md#guests-that-cannot-fail-over).";
