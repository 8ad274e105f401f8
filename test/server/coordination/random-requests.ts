import { ByteReader } from '../../../src/platform/bytes/index.ts'
import {
  type Acl,
  type AnyOperation,
  ERROR_CODE,
  type JuteRecord,
  type JuteType,
  OPEN_ACL,
  operations,
  type Stat,
  watcherEvent,
} from '../../../src/protocols/zookeeper/index.ts'
import { replyHeader } from '../../protocols/zookeeper/reference-codecs.ts'
import { encoded } from './memory-coordinator.ts'

const NO_BYTES = new Uint8Array(0)
/** Upper bound of the zxid that a setWatches request names as last seen. */
const ZXID_SEEN_MAX = 3_000

export type Random = (below: number) => number

/** Mulberry32. */
export function randomFrom(seed: number): Random {
  let state = seed
  return (below) => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * below)
  }
}

const PARENTS = ['/a', '/b', '/c', '/a/x', '/a/y', '/b/x', '/a/x/deep', '/b/x/deep']
/**
 * The only paths with persistent watches, recursive on the first: ZooKeeper 3.8 keeps one watch for each connection and
 * path, and a later one of another kind replaces it.
 */
const WATCHED_FOR_GOOD = ['/p', '/p/x', '/p/x/y']
const ODD_PATHS = [
  '',
  '/',
  'a',
  'a/b',
  '/a/',
  '/a//b',
  '//',
  '/.',
  '/a/.',
  '/a/..',
  '/a/.b',
  '/a/..b',
  '/a\0',
  '/\u0001',
  '/a/\u007f',
  '/a/\ufff0',
  '/a/é',
  '/a/汉',

  '/a/\ue000',
  '/zookeeper',
  '/zookeeper/config',
  '/zookeeper/quota',
  '/zookeeper/x',
  '/zookeeper/config/x',
  '/none/x',
  '/a/constructor',
  '/__proto__',
]
const ACLS: readonly (readonly Acl[])[] = [
  [],
  [{ permissions: 1, id: { scheme: 'world', id: 'anyone' } }],
  [{ permissions: 30, id: { scheme: 'world', id: 'anyone' } }],
  [{ permissions: 27, id: { scheme: 'world', id: 'anyone' } }],
  [{ permissions: 15, id: { scheme: 'world', id: 'anyone' } }],
  [
    { permissions: 23, id: { scheme: 'world', id: 'anyone' } },
    { permissions: 31, id: { scheme: 'digest', id: 'u:hash' } },
  ],
  [
    { permissions: 16, id: { scheme: 'world', id: 'anyone' } },
    { permissions: 31, id: { scheme: 'digest', id: 'u:hash' } },
  ],
  [...OPEN_ACL, ...OPEN_ACL],
  [{ permissions: 31, id: { scheme: 'auth', id: '' } }],
  [{ permissions: 31, id: { scheme: 'digest', id: 'nocolon' } }],
  [{ permissions: 31, id: { scheme: 'digest', id: 'a:' } }],
  [{ permissions: 31, id: { scheme: 'digest', id: ':b' } }],
  [{ permissions: 31, id: { scheme: 'digest', id: 'a:b:' } }],
  [{ permissions: 31, id: { scheme: 'digest', id: 'a:b:c' } }],
  [{ permissions: 31, id: { scheme: 'nonsense', id: 'x' } }],
  [{ permissions: 31, id: { scheme: 'world', id: 'nobody' } }],
  [{ permissions: 0, id: { scheme: 'world', id: 'anyone' } }],
]

/** A request as bytes; now and then they are cut short, or go on after the end. */
export function randomPacket(random: Random): { operation: AnyOperation; body: Uint8Array; text: string } {
  if (random(80) === 0) return { operation: operations.closeSession, body: NO_BYTES, text: 'closeSession' }
  const { operation, request } = randomRequest(random)
  const body = encoded(operation.request, request)
  const text = `${operation.name} ${shown(request)}`
  if (operation === operations.sync || random(30) > 0) return { operation, body, text }
  if (random(2) === 0) {
    const cut = body.subarray(0, random(body.length))
    return { operation, body: cut, text: `${text} cut to ${cut.length} bytes` }
  }
  return { operation, body: Buffer.concat([body, new Uint8Array(3)]), text: `${text} and 3 bytes` }
}

export function randomRequest(random: Random): { operation: AnyOperation; request: unknown } {
  const kind = KINDS[random(KINDS.length)]!
  return { operation: operations[kind], request: requestFor(kind, random) }
}

type Kind = keyof typeof operations

/**
 * Relative weights of the operations. ZooKeeper 3.8 does not answer a check by itself, and its checkWatches also
 * matches other clients' watches.
 */
const WEIGHTS: Partial<Record<Kind, number>> = {
  create: 4,
  create2: 2,
  deleteNode: 2,
  setData: 2,
  multi: 2,
  check: 0,
  checkWatches: 0,
}
/** All that an application can ask for, as the table has it: a new operation is compared without a line here. */
const KINDS: readonly Kind[] = (Object.keys(operations) as Kind[])
  .filter((kind) => ['read', 'watch', 'write', 'sync'].includes(operations[kind].kind))
  .flatMap((kind) => Array.from({ length: WEIGHTS[kind] ?? 1 }, () => kind))

function requestFor(kind: Kind, random: Random): unknown {
  switch (kind) {
    case 'create':
    case 'create2':
      return { path: createdPath(random), data: data(random), acl: acls(random), flags: flags(random) }
    case 'createContainer':
      // With other flags ZooKeeper makes a container that it takes for something else.
      return { ...(requestFor('create', random) as object), flags: 4 }
    case 'createTtl':
      return { ...(requestFor('create', random) as object), flags: 5 + random(3), ttlMs: ttlMs(random) }
    case 'addWatch':
      return random(2) === 0 ? { path: '/p', mode: 1 } : { path: '/p/x', mode: [0, 0, 2][random(3)] }
    case 'checkWatches':
    case 'removeWatches':
      return random(2) === 0
        ? { path: path(random), type: random(4) }
        : { path: pick(WATCHED_FOR_GOOD, random), type: 3 }
    case 'deleteNode':
    case 'check':
      return { path: writtenPath(random), version: version(random) }
    case 'setData':
      return { path: writtenPath(random), data: data(random), version: version(random) }
    case 'setAcl':
      return { path: path(random), acl: acls(random), version: version(random) }
    case 'multi':
      return Array.from({ length: random(5) }, () =>
        part(['create', 'create2', 'createContainer', 'createTtl', 'deleteNode', 'setData', 'check'], random),
      )
    case 'multiRead':
      return Array.from({ length: random(5) }, () => part(['getData', 'getChildren'], random))
    case 'setWatches':
    case 'setWatches2':
      return {
        relativeZxid: BigInt(random(ZXID_SEEN_MAX)),
        data: paths(random),
        exist: paths(random),
        children: paths(random),
        persistent: ['/p/x'].slice(random(2)),
        recursive: ['/p'].slice(random(2)),
      }
    case 'getAllChildrenNumber':
      // Of the path '' ZooKeeper counts the root as a child.
      return { path: path(random) || '/' }
    case 'getEphemerals':
      return { prefix: ['/', '', ' ', null, '/a', '/a/x', '/b/'][random(7)] }
    default:
      return randomValue((operations[kind] as AnyOperation).request, random)
  }
}

/** Of a request that needs nothing special: by the types of its fields. */
function randomValue(type: JuteType<unknown>, random: Random): unknown {
  if (type.name === 'nothing') return undefined
  if (type.name === 'boolean') return random(2) === 0
  if (type.name === 'ustring') return path(random)
  if (!('fields' in type)) throw new Error(`no values are known for a request of ${type.name}`)
  const fields = Object.entries((type as JuteRecord<Record<string, unknown>>).fields)
  return Object.fromEntries(fields.map(([name, each]) => [name, randomValue(each, random)]))
}

function part(kinds: readonly Kind[], random: Random): unknown {
  const kind = kinds[random(kinds.length)]!
  const request = requestFor(kind, random) as { flags?: number; ttlMs?: number }
  // A TTL flag without a time, or with a wrong one, makes ZooKeeper's multi fail as a whole with MARSHALLING.
  if (request.ttlMs !== undefined) Object.assign(request, { flags: 5 + random(2), ttlMs: 10_000_000 })
  else if (request.flags === 5 || request.flags === 6) request.flags = 0
  return { operation: operations[kind], request }
}

/** ZooKeeper sends supplementary characters back as two surrogates, not as UTF-8, so only creates have them. */
function createdPath(random: Random): string {
  return random(60) === 0 ? '/a/\u{1f600}' : writtenPath(random)
}

function writtenPath(random: Random): string {
  return random(4) === 0 ? pick(WATCHED_FOR_GOOD, random) : path(random)
}

function pick(list: readonly string[], random: Random): string {
  return list[random(list.length)]!
}

function path(random: Random): string {
  return pick(random(12) === 0 ? ODD_PATHS : PARENTS, random)
}

function paths(random: Random): readonly string[] {
  return Array.from({ length: random(3) }, () => path(random))
}

function data(random: Random): Uint8Array | null {
  return random(6) === 0 ? null : new Uint8Array(random(40)).fill(random(256))
}

function version(random: Random): number {
  return random(2) === 0 ? -1 : random(4)
}

function acls(random: Random): readonly Acl[] {
  return random(6) === 0 ? ACLS[random(ACLS.length)]! : OPEN_ACL
}

function flags(random: Random): number {
  return random(15) === 0 ? [5, 6, 7, -1][random(4)]! : random(5)
}

/** A valid TTL is longer than the test. */
function ttlMs(random: Random): number {
  return random(5) === 0 ? [0, -1, 2 ** 40 - 1, 2 ** 40][random(4)]! : 10_000_000
}

/** A packet as text, without what must differ: times, session ids, the order of children. */
export function described(
  packet: Uint8Array,
  operation: AnyOperation,
  owners: ReadonlyMap<bigint, bigint>,
): unknown {
  const reader = new ByteReader(packet)
  const header = replyHeader.read(reader)
  if (header.xid === -1) return { ...header, ...watcherEvent.read(reader) }
  if (header.error !== ERROR_CODE.OK) return { ...header, rest: reader.remaining }
  const reply = operation.reply.read(reader)
  return { ...header, reply: plain(reply, owners), rest: reader.remaining }
}

function plain(value: unknown, owners: ReadonlyMap<bigint, bigint>): unknown {
  if (value instanceof Uint8Array) return Array.from(value)
  if (Array.isArray(value)) {
    const items = value.map((item) => plain(item, owners))
    return items.every((item) => typeof item === 'string') ? items.sort() : items
  }
  if (typeof value !== 'object' || value === null) return value
  if ('czxid' in value) return plainStat(value as Stat, owners)
  if ('operation' in value)
    return { ...plainFields(value, owners), operation: (value.operation as AnyOperation | undefined)?.name }
  return plainFields(value, owners)
}

function plainFields(value: object, owners: ReadonlyMap<bigint, bigint>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(value)
      .filter(([name]) => name !== 'operation')
      .map(([name, item]) => [name, plain(item, owners)]),
  )
}

function plainStat(stat: Stat, owners: ReadonlyMap<bigint, bigint>): unknown {
  const { ephemeralOwner } = stat
  return {
    ...stat,
    ctimeMs: 'masked',
    mtimeMs: 'masked',
    ephemeralOwner: owners.get(ephemeralOwner) ?? ephemeralOwner,
  }
}

export function shown(request: unknown): string {
  return JSON.stringify(request, (key, value) => {
    if (key === 'operation') return (value as AnyOperation).name
    if (typeof value === 'bigint') return String(value)
    return value instanceof Uint8Array ? `${value.length} bytes` : value
  })
}
