import type { UserAction, UserActionKind } from './user-action.ts'

/** The state in the lab's URL: the inputs of a run and the playback position. */
export interface Address {
  readonly scenario: string
  readonly seed: number
  readonly actions: readonly UserAction[]
  readonly atMicros: number
}

/**
 * Formats an address, such as `raft/7/612400/crash:0@700000/start:0@900000`, which reproduces the run. An action in
 * the second or a later scene of a scenario ends in that scene's number: `crash:0@700000~1`.
 */
export function formatAddress({ scenario, seed, actions, atMicros }: Address): string {
  const done = actions.map(
    ({ action, nodes, atMicros: at, scene }) =>
      `${action}:${nodes.join('-')}@${at}${scene ? `~${scene}` : ''}`,
  )
  return [scenario, seed, atMicros, ...done].join('/')
}

/** Returns undefined for a malformed address. A name alone is the start of a scenario; the name is not checked. */
export function parseAddress(text: string): Address | undefined {
  if (NAME.test(text)) return { scenario: text, seed: DEFAULT_SEED, atMicros: 0, actions: [] }
  const [scenario = '', seed = '', at = '', ...done] = text.split('/')
  const actions = done.map(parseAction)
  if (!NUMBER.test(seed) || !NUMBER.test(at) || actions.includes(undefined)) return undefined
  return { scenario, seed: Number(seed), atMicros: Number(at), actions: actions as UserAction[] }
}

const DEFAULT_SEED = 1
const NAME = /^[\w-]+$/
const NUMBER = /^\d{1,10}$/
/** The node arguments of each action, as single digits. */
const ACTIONS: Readonly<Record<UserActionKind, RegExp>> = {
  crash: /^\d$/,
  start: /^\d$/,
  cut: /^\d-\d$/,
  join: /^\d-\d$/,
  ask: /^\d$/,
}

function parseAction(text: string): UserAction | undefined {
  const [, name = '', nodes = '', at = '', scene] =
    /^(\w+):([\d-]+)@(\d{1,10})(?:~([1-9]))?$/.exec(text) ?? []
  if (!Object.hasOwn(ACTIONS, name) || !ACTIONS[name as UserActionKind].test(nodes)) return undefined
  return {
    action: name as UserActionKind,
    nodes: nodes.split('-').map(Number),
    atMicros: Number(at),
    ...(scene && { scene: Number(scene) }),
  }
}
