/** The wait of a call for a connection that has reached its limit on calls in flight. */
export interface SlotWait {
  readonly address: string
  /** The `reachedLimit` of the connection. */
  readonly limit: string
  readonly waitedMs: number
}

/** Returns the end of an error message that explains the wait. It is empty for a call that has not waited. */
export function describeSlotWait(wait: SlotWait | undefined): string {
  if (wait === undefined) return ''
  return `; the call waited ${Math.round(wait.waitedMs)} ms because the connection to ${wait.address} had reached ${wait.limit}`
}
