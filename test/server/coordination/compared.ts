import type { AnyOperation } from '../../../src/protocols/zookeeper/index.ts'
import { operations as op } from '../../../src/protocols/zookeeper/index.ts'

export type Request = { readonly operation: AnyOperation; readonly request: unknown }

/** Zxids as counted from the server's own beginning. */
export function rebased(value: unknown, base: bigint): unknown {
  if (typeof value === 'bigint') return value > base ? value - base : value
  if (Array.isArray(value)) return value.map((item) => rebased(item, base))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, rebased(item, base)]))
}

/** The ephemeral nodes of a session that ends go in no particular order, and so do their events. */
export function anyOrder(value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => JSON.stringify(anyOrder(item))).sort()
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, anyOrder(item)]))
}

/** ZooKeeper checks what is pipelined behind a setACL against the ACL as it was before; here the new one holds. */
export function upToAcl(requests: readonly Request[]): readonly Request[] {
  const acl = requests.findIndex(({ operation }) => operation === op.setAcl)
  return acl === -1 ? requests : requests.slice(0, acl + 1)
}
