import type { Playback, TraceEvent } from '../../simulator/index.ts'
import type { Condition, Scene } from './scene.ts'

/** A moment of a guided scene. `atMicros` is undefined if the user has left the script before it. */
export interface Step {
  readonly name: string
  readonly atMicros: number | undefined
}

/** Finds each step at the first frame that meets its condition, after the frame of the step before. */
export function stepsOf(
  { steps = {} }: Pick<Scene, 'steps'>,
  playback: Playback<unknown>,
  endMicros: number,
): readonly Step[] {
  const last = playback.frameAt(endMicros)
  let next = 0
  return Object.entries(steps).map(([name, condition]) => {
    while (next <= last) {
      const frame = playback.frame(next++)!
      if (condition(frame)) return { name, atMicros: frame.atMicros }
    }
    return { name, atMicros: undefined }
  })
}

/** A message of this type is sent, by `node` if it is given. */
export function sends(type: string, node?: number): Condition {
  return has(
    (event) => event.type === 'sent' && event.message.type === type && (node ?? event.from) === event.from,
  )
}

/** A message of this type is received, by `node` if it is given. */
export function receives(type: string, node?: number): Condition {
  return has(
    (event) => event.type === 'received' && event.message.type === type && (node ?? event.to) === event.to,
  )
}

/** `node` receives a message of this type from `sender`. */
export function hears(node: number, type: string, sender: number): Condition {
  return has(
    (event) =>
      event.type === 'received' && event.message.type === type && event.to === node && event.from === sender,
  )
}

/** Client request number `request` is sent, or answered. */
export function client(type: 'asked' | 'answered', request: number): Condition {
  return has((event) => event.type === type && event.request === request)
}

/** An event of this type happens. */
export function happens(type: 'started' | 'died' | 'fault'): Condition {
  return has((event) => event.type === type && (event.type !== 'fault' || event.fault.kind !== 'slow-disk'))
}

function has(matches: (event: TraceEvent) => boolean): Condition {
  return ({ events }) => events.some(matches)
}
