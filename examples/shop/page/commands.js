import { showStatus } from './status.js'
import { words } from './words.js'

/** Sends a command for a process. Its effect appears in a later state. */
export async function command(token, action, name) {
  try {
    const response = await fetch(`/processes/${encodeURIComponent(name)}/${action}`, {
      method: 'POST',
      headers: { 'x-shop-token': token },
    })
    if (response.ok) return showStatus(words().asked(words()[action], name))
    const { error } = await response.json()
    showStatus(error.message)
  } catch {
    showStatus(words().unreachable)
  }
}
