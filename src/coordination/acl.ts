import { createHash } from 'node:crypto'
import { invalidOption } from '../platform/base/index.ts'
import { type Acl, ANYONE, PERMISSION } from '../protocols/zookeeper/index.ts'

/** A permission in an ACL entry. `create` and `delete` apply to children, and `admin` to the ACL itself. */
export type Permission = 'read' | 'write' | 'create' | 'delete' | 'admin' | 'all'

type Permissions = readonly [Permission, ...Permission[]]

/**
 * Builders for ACL entries. A node allows whatever any of its entries allows. Children do not inherit the ACL.
 *
 * ```ts
 * await client.create('/prices', data, {
 *   acl: [acl.auth('all'), acl.world('read')],
 * })
 * ```
 */
export const acl = {
  /** Grants permissions to every client. */
  world: (...permissions: Permissions): Acl => entry(ANYONE.scheme, ANYONE.id, permissions),

  /** Grants permissions to this client's authenticated users. Fails with `COORDINATION_INVALID_ACL` if it has none. */
  auth: (...permissions: Permissions): Acl => entry('auth', '', permissions),

  /** Grants permissions to a user with a password. The ACL stores a hash of both, not the password. */
  digest(user: string, password: string, ...permissions: Permissions): Acl {
    const hash = createHash('sha1').update(`${user}:${password}`).digest('base64')
    return entry('digest', `${user}:${hash}`, permissions)
  },

  /** Grants permissions to clients at an address, or in a network such as `10.0.0.0/8`. */
  ip: (network: string, ...permissions: Permissions): Acl => entry('ip', network, permissions),
} as const

const BITS: Readonly<Record<Permission, number>> = {
  read: PERMISSION.READ,
  write: PERMISSION.WRITE,
  create: PERMISSION.CREATE,
  delete: PERMISSION.DELETE,
  admin: PERMISSION.ADMIN,
  all: PERMISSION.ALL,
}

function entry(scheme: string, id: string, permissions: Permissions): Acl {
  let bits = 0
  for (const permission of permissions) {
    if (!Object.hasOwn(BITS, permission))
      throw invalidOption(`acl of ${scheme}`, 'permission', permission, Object.keys(BITS).join(', '))
    bits |= BITS[permission]
  }
  return { permissions: bits, id: { scheme, id } }
}
