import type { Deed, Interference } from './interference.ts'

/** The state in the lab's URL: the inputs of a run and the playback position. */
export interface Address {
  readonly scene: string
  readonly seed: number
  readonly deeds: readonly Interference[]
  readonly atMicros: number
}

/** Formats an address, such as `raft/7/612400/crash:0@700000/start:0@900000`, which reproduces the run. */
export function formatAddress({ scene, seed, deeds, atMicros }: Address): string {
  const done = deeds.map(({ deed, nodes, atMicros: at }) => `${deed}:${nodes.join('-')}@${at}`)
  return [scene, seed, atMicros, ...done].join('/')
}

/** Returns undefined for a malformed address. The scene's name is not checked. */
export function parseAddress(text: string): Address | undefined {
  const [scene = '', seed = '', at = '', ...done] = text.split('/')
  const deeds = done.map(parseDeed)
  if (!NUMBER.test(seed) || !NUMBER.test(at) || deeds.includes(undefined)) return undefined
  return { scene, seed: Number(seed), atMicros: Number(at), deeds: deeds as Interference[] }
}

const NUMBER = /^\d{1,10}$/
/** The node arguments of each action, as single digits. */
const DEEDS: Readonly<Record<Deed, RegExp>> = {
  crash: /^\d$/,
  start: /^\d$/,
  cut: /^\d-\d$/,
  join: /^\d-\d$/,
  ask: /^\d$/,
}

function parseDeed(text: string): Interference | undefined {
  const [, name = '', nodes = '', at = ''] = /^(\w+):([\d-]+)@(\d{1,10})$/.exec(text) ?? []
  if (!Object.hasOwn(DEEDS, name) || !DEEDS[name as Deed].test(nodes)) return undefined
  return { deed: name as Deed, nodes: nodes.split('-').map(Number), atMicros: Number(at) }
}
