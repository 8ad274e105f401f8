import { Fields } from '../fields.ts'

const NAME_LENGTH_MAX = 200
const NAME = /^[A-Za-z0-9_][A-Za-z0-9_./:-]*$/

/** Describes the names of shared limits and of limiters, for an error message. */
export const LIMIT_NAMES: string = `up to ${NAME_LENGTH_MAX} letters, digits and _ - . / :, beginning with a letter or digit`

export function isLimitName(name: string): boolean {
  return name.length <= NAME_LENGTH_MAX && NAME.test(name)
}

/** Makes a token bucket cluster-wide: all processes with the same limit store take from one bucket. */
export interface SharedLimitOptions {
  /** Name of the bucket in the store: up to 200 letters, digits and `_ - . / :`. */
  readonly name: string
  /**
   * The policy while the store does not answer; it has no default. `allow` admits every call, `reject` none, and a rate
   * limits each process on its own.
   */
  readonly whenStoreDown: 'allow' | 'reject' | { readonly perSecond: number; readonly burst?: number }
}

export interface ResolvedSharedLimit {
  readonly name: string
  readonly whenStoreDown: 'allow' | 'reject' | { readonly perSecond: number; readonly burst: number }
}

export function resolveSharedLimit(path: string, input: unknown): ResolvedSharedLimit {
  const fields = new Fields(path, input, ['name', 'whenStoreDown'])
  const name = fields.text('name')
  if (!isLimitName(name)) throw fields.invalid('name', LIMIT_NAMES)
  const policy = fields.value('whenStoreDown')
  if (policy === 'allow' || policy === 'reject') return { name, whenStoreDown: policy }
  if (typeof policy !== 'object')
    throw fields.invalid(
      'whenStoreDown',
      'allow, reject, or a limit for each process such as { perSecond: 10 }',
    )
  const local = new Fields(`${path}.whenStoreDown`, policy, ['perSecond', 'burst'])
  const perSecond = local.number('perSecond', undefined, 0)
  if (perSecond === 0) throw local.contradiction('perSecond is 0; write whenStoreDown: "reject"')
  return { name, whenStoreDown: { perSecond, burst: local.number('burst', Math.max(1, perSecond), 1) } }
}
