import { int, type JuteRecord, type JuteVector, lenientString, record, vector } from './jute.ts'

/** The permission bits of an ACL entry. */
export const PERMISSION = { READ: 1, WRITE: 2, CREATE: 4, DELETE: 8, ADMIN: 16, ALL: 31 } as const

/** An identity: `world:anyone`, `digest:user:hash`, `ip:10.0.0.0/8`. */
export interface Id {
  readonly scheme: string
  readonly id: string
}

export interface Acl {
  readonly permissions: number
  readonly id: Id
}

export const id: JuteRecord<Id> = record('Id', { scheme: lenientString, id: lenientString })

export const idList: JuteVector<Id> = vector(id)

export const acl: JuteRecord<Acl> = record('ACL', { permissions: int, id })

export const aclList: JuteVector<Acl> = vector(acl)

export const ANYONE: Id = { scheme: 'world', id: 'anyone' }

/** ZooKeeper's OPEN_ACL_UNSAFE: all permissions for everyone. */
export const OPEN_ACL: readonly Acl[] = [{ permissions: PERMISSION.ALL, id: ANYONE }]

export const READ_ACL: readonly Acl[] = [{ permissions: PERMISSION.READ, id: ANYONE }]
