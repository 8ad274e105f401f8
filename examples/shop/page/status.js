import { find } from './dom.js'

/** Shows the result of the user's last action. */
export function showStatus(text) {
  find('#said').textContent = text
}
