import type { Instance, ListSource } from './instance.ts'

export interface ListGuardOptions {
  /** Grace period before a second read confirms a suspicious list, in ms. */
  readonly confirmGraceMs: number
}

export type ListGuardInput =
  /** A list from the cache file, used until the registry answers. */
  | { readonly type: 'cached'; readonly instances: readonly Instance[] }
  /** A complete read of the registry. It may have begun before the current connection. */
  | {
      readonly type: 'listed'
      readonly begunMs: number
      readonly nowMs: number
      readonly instances: readonly Instance[]
    }
  /** The connection to the registry, or the session with it, was lost. */
  | { readonly type: 'disturbed'; readonly nowMs: number }
  | { readonly type: 'connected'; readonly nowMs: number }

export interface ListGuardOutput {
  /** The list that callers shall use from now on. */
  publish(instances: readonly Instance[], source: ListSource): void
  /** Requests a read at this time, whose result will be accepted. */
  readAgainAt(ms: number): void
}

/** The last accepted list. */
interface GoodList {
  readonly instances: readonly Instance[]
  readonly cached: boolean
}

/** The pending confirmation of a suspicious list. */
interface Confirmation {
  /** A read that begins at or after this time decides. Undefined until the first read on the current connection. */
  untilMs: number | undefined
  /** Start of the current connected period; undefined while disconnected. */
  connectedSinceMs: number | undefined
  /** Connected time spent on this confirmation during earlier connections, in ms. */
  earlierMs: number
}

/**
 * Each new connection restarts the grace period. This limit keeps a flapping link from postponing the decision forever.
 */
const GRACES_MAX = 3

/**
 * Empty-list protection: decides which instance list callers see. A registry that has restarted, or is partitioned from
 * the providers, sends empty or nearly empty lists while all providers are alive. Following them would turn a registry
 * outage into a service outage.
 *
 * A list is therefore suspicious if more instances vanished within one grace period than remain. Callers keep the list
 * that they have, plus any new instances, until a read after the grace period confirms the loss. Draining instances do not
 * count as lost, and the loss of one among several is accepted at once. Only the registry can bring back an instance that
 * has left the callers' list, because its address may belong to another service by then.
 *
 * A cached list may be days old, so only an empty list is suspicious against it.
 */
export class ListGuard {
  readonly #options: ListGuardOptions
  #good: GoodList | undefined
  #published: { readonly instances: readonly Instance[]; readonly source: ListSource } | undefined
  #confirmation: Confirmation | undefined
  /**
   * Instances that vanished without draining in the last grace period. They add up, because a partition expires
   * sessions one by one.
   */
  #lost: { readonly instance: Instance; readonly goneMs: number }[] = []

  constructor(options: ListGuardOptions) {
    this.#options = options
  }

  step(input: ListGuardInput, out: ListGuardOutput): void {
    switch (input.type) {
      case 'cached':
        this.#cached(input.instances, out)
        break
      case 'listed':
        this.#listed(input, out)
        break
      case 'disturbed':
        this.#disturbed(input.nowMs, out)
        break
      case 'connected':
        if (this.#confirmation) this.#confirmation.connectedSinceMs ??= input.nowMs
        break
    }
  }

  #cached(instances: readonly Instance[], out: ListGuardOutput): void {
    if (this.#good !== undefined) return
    this.#good = { instances, cached: true }
    this.#publish(instances, 'cached', out)
  }

  #disturbed(nowMs: number, out: ListGuardOutput): void {
    const confirmation = this.#confirmation
    if (confirmation) {
      confirmation.earlierMs += nowMs - (confirmation.connectedSinceMs ?? nowMs)
      confirmation.connectedSinceMs = undefined
      confirmation.untilMs = undefined
    }
    if (this.#published?.source === 'live') this.#publish(this.#published.instances, 'kept', out)
  }

  #listed({ instances, begunMs, nowMs }: ListGuardInput & { type: 'listed' }, out: ListGuardOutput): void {
    this.#forgetLost(instances, nowMs)
    const good = this.#good
    if (good === undefined || !this.#looksLikeLoss(good, instances)) this.#accept(instances, nowMs, out)
    else if (begunMs >= this.#confirmAtMs(begunMs, nowMs, out)) this.#confirm(instances, out)
    else this.#publish(union(this.#published?.instances ?? [], instances), 'kept', out)
  }

  #accept(instances: readonly Instance[], nowMs: number, out: ListGuardOutput): void {
    if (this.#good?.cached === false)
      for (const instance of missing(this.#good.instances, instances))
        this.#lost.push({ instance, goneMs: nowMs })
    this.#take(instances, out)
  }

  /** Accepts a list that the second read has confirmed. */
  #confirm(instances: readonly Instance[], out: ListGuardOutput): void {
    this.#lost = []
    this.#take(instances, out)
  }

  #take(instances: readonly Instance[], out: ListGuardOutput): void {
    this.#good = { instances, cached: false }
    this.#confirmation = undefined
    this.#publish(instances, 'live', out)
  }

  /** Returns the time from which a read decides. Starts the confirmation, or resumes it on a new connection. */
  #confirmAtMs(begunMs: number, nowMs: number, out: ListGuardOutput): number {
    const { confirmGraceMs } = this.#options
    this.#confirmation ??= { untilMs: undefined, connectedSinceMs: nowMs, earlierMs: 0 }
    const confirmation = this.#confirmation
    if (confirmation.untilMs !== undefined) return confirmation.untilMs
    confirmation.connectedSinceMs ??= nowMs
    const leftMs = confirmGraceMs * GRACES_MAX - confirmation.earlierMs
    confirmation.untilMs = Math.min(
      nowMs + confirmGraceMs,
      confirmation.connectedSinceMs + Math.max(0, leftMs),
    )
    if (begunMs < confirmation.untilMs) out.readAgainAt(confirmation.untilMs)
    return confirmation.untilMs
  }

  #looksLikeLoss(good: GoodList, instances: readonly Instance[]): boolean {
    const gone = missing(good.instances, instances)
    if (gone.length === 0) return false
    if (good.cached) return instances.length === 0
    const left = instances.filter((instance) => instance.state === 'up').length
    return gone.length + this.#lost.length > left
  }

  #forgetLost(instances: readonly Instance[], nowMs: number): void {
    if (this.#lost.length === 0) return
    // During a confirmation, earlier losses wait for the same decision.
    const sinceMs = this.#confirmation ? Number.NEGATIVE_INFINITY : nowMs - this.#options.confirmGraceMs
    const isIn = lookup(instances)
    this.#lost = this.#lost.filter((one) => one.goneMs > sinceMs && !isIn(one.instance))
  }

  #publish(instances: readonly Instance[], source: ListSource, out: ListGuardOutput): void {
    const before = this.#published
    if (before !== undefined && before.source === source && sameList(before.instances, instances)) return
    this.#published = { instances, source }
    out.publish(instances, source)
  }
}

/** Returns the instances that were up and have vanished. */
function missing(before: readonly Instance[], now: readonly Instance[]): readonly Instance[] {
  const isIn = lookup(now)
  return before.filter((instance) => instance.state === 'up' && !isIn(instance))
}

function union(kept: readonly Instance[], fresh: readonly Instance[]): readonly Instance[] {
  const isIn = lookup(fresh)
  return [...fresh, ...kept.filter((instance) => !isIn(instance))].sort(byId)
}

/**
 * Returns a membership test. A process that restarted on the same address under a new id counts as the same instance.
 */
function lookup(list: readonly Instance[]): (instance: Instance) => boolean {
  const ids = new Set(list.map(({ id }) => id))
  const addresses = new Set(list.map(addressOf))
  return (instance) => ids.has(instance.id) || addresses.has(addressOf(instance))
}

function addressOf({ host, port }: Instance): string {
  return `${host} ${port}`
}

/** The sort order of all lists. */
export function byId(a: Instance, b: Instance): number {
  return a.id < b.id ? -1 : a.id > b.id ? 1 : 0
}

export function sameList(a: readonly Instance[], b: readonly Instance[]): boolean {
  return a.length === b.length && a.every((instance, at) => sameInstance(instance, b[at]))
}

/** `pick` gives all instances the same key order, so their JSON can be compared. */
function sameInstance(a: Instance, b: Instance | undefined): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b)
}
