import type { Acl, Stat } from '../coordination/index.ts'

/** Converts a znode's stat for JSON, which has no 64-bit integers: zxids and session ids become hexadecimal strings. */
export function statForJson(stat: Stat): Readonly<Record<keyof Stat, string | number>> {
  const { czxid, mzxid, pzxid, ephemeralOwner } = stat
  return {
    ...stat,
    czxid: hexadecimal(czxid),
    mzxid: hexadecimal(mzxid),
    pzxid: hexadecimal(pzxid),
    ephemeralOwner: hexadecimal(ephemeralOwner),
  }
}

export function hexadecimal(value: bigint): string {
  return `0x${value.toString(16)}`
}

const PERMISSIONS = ['read', 'write', 'create', 'delete', 'admin'] as const

/** Formats an ACL entry, such as `world:anyone may read`. */
export function aclEntry({ permissions, id }: Acl): string {
  const names = PERMISSIONS.filter((_, bit) => (permissions & (1 << bit)) !== 0)
  const what = names.length === PERMISSIONS.length ? 'do everything' : names.join(', ') || 'do nothing'
  return `${id.scheme}:${id.id} may ${what}`
}
