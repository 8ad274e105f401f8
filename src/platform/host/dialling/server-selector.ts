import dns from 'node:dns'
import { abortableWait, backoffMs, type Random, type Timer, type Timers } from '../../base/index.ts'
import type { LookupFunction } from '../world.ts'

/** Time that an attempt runs alone before the next one starts, in ms. It doubles with each round over the addresses. */
const STAGGER_MS = 500
/** Initial backoff, and the range of the jitter before the first attempt, in ms. */
const DELAY_MS_MIN = 50

/** Number of selections that a command makes while servers answer but cannot serve it. Clients go on without a limit. */
export const SELECTIONS_MAX = 4

/** The options that an attempt must pass to `dial`. */
export interface AttemptOptions {
  /** Aborts when the selection has ended without this attempt. */
  readonly signal: AbortSignal
  /** Makes successive attempts at one DNS name reach different records. */
  readonly lookup: LookupFunction
}

/** The part of a selection that depends on the protocol. */
export interface Selection<Host, Server> {
  /**
   * Connects, and resolves once the server has answered: a load balancer or a hung process accepts connections too. It
   * needs a timeout of its own. Attempts overlap, so one must not change anything that another depends on.
   */
  attempt(host: Host, options: AttemptOptions): Promise<Server>
  /** Closes a server that has answered too late. */
  close(server: Server): void
  /** Called for each failed attempt. It throws to end the selection, as after a wrong password. */
  failed?(error: unknown, host: Host): void
  readonly signal?: AbortSignal | undefined
}

/**
 * Chooses the server for a client or a command (docs/operating/cluster.md, "How clients choose a server").
 *
 * Any address may be silent, and one address may be many servers. No timeout tells a silent server from a slow one, so
 * attempts overlap, as in RFC 8305: a slow attempt goes on while the next one starts, and the first answer wins.
 */
export class ServerSelector<Host> {
  readonly #hosts: readonly Host[]
  readonly #timers: Timers
  readonly #lookup = rotatingLookup()
  #next = 0

  /** With `random`, the order of the hosts is shuffled, so that clients spread over the servers. */
  constructor(hosts: readonly Host[], timers: Timers, random?: Random) {
    this.#hosts = random ? shuffled(hosts, random) : hosts
    this.#timers = timers
  }

  /**
   * Resolves with the first server that answers, starting after the one that was selected last. Rejects with the last
   * error once the first attempt at every host has failed. Until then hosts are tried again, because a new connection
   * may reach another server.
   */
  select<Server>(selection: Selection<Host, Server>): Promise<Server> {
    const count = this.#hosts.length
    const first = this.#next

    return abortableWait(selection.signal, (resolve, reject) => {
      const running = new Set<AbortController>()
      let started = 0
      let hostsLeft = count
      let stagger: Timer | undefined

      const start = (): void => {
        const number = started++
        const index = (first + number) % count
        const host = this.#hosts[index]!
        const attempt = new AbortController()
        running.add(attempt)
        this.#next = (index + 1) % count
        stagger?.cancel()
        stagger = this.#timers.after(STAGGER_MS * 2 ** Math.floor(number / count), start)

        const answered = (server: Server): void => {
          if (!running.delete(attempt)) {
            selection.close(server)
            return
          }
          this.#next = (index + 1) % count
          resolve(server)
        }
        const failed = (error: unknown): void => {
          if (!running.delete(attempt)) return
          selection.failed?.(error, host)
          if (number < count && --hostsLeft === 0) reject(error)
          // Only the first round goes on at once, so that a refusing server is not tried in a tight loop.
          else if (started < count && !selection.signal?.aborted) start()
        }
        selection
          .attempt(host, { signal: attempt.signal, lookup: this.#lookup })
          .then(answered, failed)
          .catch(reject)
      }

      start()
      return () => {
        stagger?.cancel()
        for (const attempt of running) attempt.abort()
        running.clear()
      }
    })
  }
}

/** Creates a lookup that puts first the record that it has tried least recently. Node tries the others if that one fails. */
export function rotatingLookup(): LookupFunction {
  const triedByName = new Map<string, readonly string[]>()
  return (name, options, done) => {
    dns.lookup(name, { ...options, all: true }, (error, records) => {
      if (error) return done(error, '')

      // The records of the other IP version are the same servers again.
      const { family } = records[0]!
      const addresses = records.filter((record) => record.family === family).map(({ address }) => address)
      const tried = triedByName.get(name)?.filter((address) => addresses.includes(address)) ?? []
      const address = addresses.find((one) => !tried.includes(one)) ?? tried.shift()!
      triedByName.set(name, [...tried, address])

      if (!options.all) return done(null, address, family)
      done(null, [{ address, family }, ...records.filter((record) => record.address !== address)])
    })
  }
}

/** Delay after `failures` consecutive failures, in ms. It doubles with each round over the hosts, with jitter. */
export function reconnectDelayMs(
  failures: number,
  hosts: number,
  delayMsMax: number,
  random: Random,
): number {
  const fraction = random.uint32() / 2 ** 32
  const round = Math.floor(failures / hosts)
  // The first round has no backoff, only jitter, so that clients do not all arrive in the same millisecond.
  if (round === 0) return Math.min(DELAY_MS_MIN, delayMsMax) * fraction
  return backoffMs(DELAY_MS_MIN, delayMsMax, round, 1 - fraction)
}

function shuffled<Item>(items: readonly Item[], random: Random): readonly Item[] {
  const order = [...items]
  for (let i = order.length - 1; i > 0; i--) {
    const other = random.uint32() % (i + 1)
    const held = order[i]!
    order[i] = order[other]!
    order[other] = held
  }
  return order
}
