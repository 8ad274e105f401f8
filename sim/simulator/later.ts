/** Runs the action after the caller has returned, as Node does with callbacks. */
export function later(action: () => void): void {
  void Promise.resolve().then(action)
}
