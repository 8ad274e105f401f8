import type { Acl } from '../../../coordination/index.ts'

export { hexadecimal, statForJson } from '../../inspect/internal.ts'

const PERMISSIONS = ['read', 'write', 'create', 'delete', 'admin'] as const

/** Formats an ACL entry, such as `world:anyone may read`. */
export function aclEntry({ permissions, id }: Acl): string {
  const names = PERMISSIONS.filter((_, bit) => (permissions & (1 << bit)) !== 0)
  const what = names.length === PERMISSIONS.length ? 'do everything' : names.join(', ') || 'do nothing'
  return `${id.scheme}:${id.id} may ${what}`
}
