import { throwLater } from '../base/index.ts'
import { runDetached } from './async-context.ts'

/**
 * Calls a listener of the application in an empty context of its own. If it throws, the caller and the other listeners go on:
 * see `throwLater`.
 */
export function callListener<Event>(listener: (event: Event) => void, event: Event): void {
  try {
    runDetached(() => listener(event))
  } catch (error) {
    throwLater(error)
  }
}
