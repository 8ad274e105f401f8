import { LRUCache } from 'lru-cache'
import type { FailedDeliveries, QueueDetail, QueueRow } from '../types.ts'
import { type DeliveryPeriod, isUndecided, nextPeriod } from './delivery-period.ts'
import type { QueueGroup } from './queue-list.ts'
import { trendOf } from './trend.ts'

export interface WatchedQueue extends QueueGroup {
  readonly atMs: number
  /** True if its depth has risen in both halves of the recent polls. A single burst is no growth. */
  readonly isGrowing: boolean
  /** Set while messages wait for a retry, and most recent deliveries have failed. */
  readonly failing: FailedDeliveries | undefined
  /** True if the broker's figures cannot show whether its consumers are failing. */
  readonly mayBeFailing: boolean
}

type Point = Pick<QueueRow, (typeof PLOTTED)[number]> & { readonly atMs: number }

const PLOTTED = ['ready', 'unacked', 'dead', 'publishRate', 'ackRate'] as const
/** Polls from which a trend is computed, and the gap between two after which it starts again, in ms. */
const TREND_POLLS = 16
const GAP_MS_MAX = 120_000
/** Polls and messages before a queue counts as growing. RabbitMQ updates its counts only every 5 s. */
const GROWTH_POLLS_MIN = 7
const GROWTH_MIN = 10
const HISTORY_MS = 600_000
/** Queues with a history. The one that was shown least recently makes room. */
const HISTORIES_MAX = 100

/** Derives trends and plots from successive lists of the queues. */
export class QueueMonitor {
  #depths: readonly { readonly atMs: number; readonly ready: ReadonlyMap<string, number> }[] = []
  #periods: ReadonlyMap<string, DeliveryPeriod> = new Map()
  readonly #histories = new LRUCache<string, Point[]>({ max: HISTORIES_MAX })

  /** Adds a poll, and returns its queues with their trends. */
  record(groups: readonly QueueGroup[], atMs: number): readonly WatchedQueue[] {
    const isAfterGap = atMs - (this.#depths.at(-1)?.atMs ?? 0) > GAP_MS_MAX
    const recent = isAfterGap ? [] : this.#depths.filter((poll) => poll.atMs < atMs)
    const ready = new Map(groups.filter(({ row }) => !row.outage).map(({ row }) => [row.name, row.ready]))
    this.#depths = [...recent, { atMs, ready }].slice(-TREND_POLLS)
    this.#periods = new Map(
      groups.map((group) => [group.row.name, nextPeriod(this.#periods.get(group.row.name), group, atMs)]),
    )

    return groups.map((group) => {
      const queue = this.#withTrend(group, atMs)
      const points = this.#histories.peek(group.row.name)
      if (points) addPoint(points, queue)
      return queue
    })
  }

  /** The history of a queue. The first call starts to record it. */
  historyOf(queue: WatchedQueue): QueueDetail['history'] {
    const { name } = queue.row
    const points = this.#histories.get(name) ?? []
    addPoint(points, queue)
    this.#histories.set(name, points)
    const columns = (['atMs', ...PLOTTED] as const).map((column) => [
      column,
      points.map((point) => point[column]),
    ])
    return Object.fromEntries(columns)
  }

  /** New fields precede each spread: after it, V8 would give each of many queues a hidden class of its own. */
  #withTrend(group: QueueGroup, atMs: number): WatchedQueue {
    const { name, ready } = group.row
    const period = this.#periods.get(name)!
    const { failing } = period
    const mayBeFailing = isUndecided(group, period)
    const start = this.#depths.findIndex((poll) => poll.ready.has(name))
    const polls = this.#depths.length - start
    if (group.row.outage || polls < 2) return { atMs, isGrowing: false, failing, mayBeFailing, ...group }
    const first = { atMs: this.#depths[start]!.atMs, ready: this.#depths[start]!.ready.get(name)! }
    const middle = this.#depths[start + Math.floor(polls / 2)]!.ready.get(name) ?? 0
    const { changePerSecond, emptyInSeconds } = trendOf(first, { atMs, ready })
    const row = {
      growth: changePerSecond ?? 0,
      ...group.row,
      ...(emptyInSeconds ? { emptyInMs: 1_000 * emptyInSeconds } : {}),
    }
    const isGrowing =
      polls >= GROWTH_POLLS_MIN && first.ready < middle && middle < ready && ready - first.ready >= GROWTH_MIN
    return { atMs, isGrowing, failing, mayBeFailing, ...group, row }
  }
}

function addPoint(points: Point[], { row, atMs }: WatchedQueue): void {
  if (row.outage) return
  // The wall clock may have stepped back.
  while (points.length > 0 && points.at(-1)!.atMs >= atMs) points.pop()
  points.push({ ...row, atMs })
  while (atMs - points[0]!.atMs > HISTORY_MS) points.shift()
}
