import { register } from 'node:module'

register('./small-bounds.js', import.meta.url)

// Node keeps a list of timers for each delay. If an unreferenced timer is cleared, its empty list stays until the
// delay has passed, so delays with jitter would look like a leak. The list of a referenced timer is removed at once.
for (const name of ['clearTimeout', 'clearInterval']) {
  const clear = globalThis[name]
  globalThis[name] = (timer) => clear(timer?.ref?.() ?? timer)
}
