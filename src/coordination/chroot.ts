import { invalidOption } from '../platform/base/index.ts'
import type { Acl, Paths } from '../protocols/zookeeper/index.ts'

/** A client's root node, which prefixes all its paths, and its default ACL. */
export class Chroot implements Paths {
  /** The root's path on the server. Empty without a chroot. */
  readonly path: string
  readonly acl: readonly Acl[]

  constructor(path: string, acl: readonly Acl[]) {
    this.path = path
    this.acl = acl
  }

  inside(path: string): string {
    if (typeof path !== 'string' || !path.startsWith('/'))
      throw invalidOption('coordination', 'path', path, 'a path that starts with a slash')
    if (this.path === '') return path
    return path === '/' ? this.path : this.path + path
  }

  outside(path: string): string {
    return path.slice(this.path.length) || '/'
  }

  /** The root's path and those of its ancestors, from the top. */
  get levels(): readonly string[] {
    const names = this.path.split('/').slice(1)
    return names.map((_, depth) => `/${names.slice(0, depth + 1).join('/')}`)
  }
}
