import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Fault, Frame, Plan, Playback, TraceEvent } from '../../simulator/index.ts'
import type { RunLabels } from './annotations.ts'
import { MESSAGE_MS } from './plans.ts'
import type { Remark } from './scene.ts'

/**
 * The layout of a space-time (Lamport) diagram: one vertical line per node, with time running down. `y` is in px. It
 * grows with time but not in proportion, since a timeout lasts a hundred times as long as a message.
 */
export interface SpaceTime {
  readonly arrows: readonly Arrow[]
  /** In order, and one text line apart at least. */
  readonly notes: readonly Note[]
  readonly outages: readonly Outage[]
  /** The positions of the drawn instants, in order. The last one is the end of the diagram. */
  readonly ticks: readonly Tick[]
}

/** A message from its sender to its receiver. */
export interface Arrow {
  readonly from: number
  readonly to: number
  readonly sentY: number
  /** Undefined if the message is lost or pending. */
  readonly receivedY: number | undefined
  /** Set if the message is still in flight when the run ends. */
  readonly isPending?: true
  /** The label of a pending message that should have arrived by then. */
  readonly overdue?: string
}

/** A labelled event at one node. A broadcast has one note. */
export interface Note extends Tick {
  readonly node: number
  readonly type: 'sent' | 'asked' | Outcome | 'died' | 'restarted' | 'paused' | 'clock' | 'remark'
  readonly text: string
  /** The receiver of a message; the first one of a broadcast. */
  readonly to?: number
  readonly remark?: Remark
}

/** A period in which a node is down or paused, or the link between two nodes is cut. */
export interface Outage {
  readonly type: 'crash' | 'pause' | 'partition'
  readonly nodes: readonly number[]
  readonly fromY: number
  readonly toY: number
}

export interface Tick {
  readonly atMicros: number
  readonly y: number
}

/** Height of a line of text, which is also the height of one message delay. */
const LINE = 15
/** Bounds of the distance between two instants. */
const GAP_MIN = 3
const GAP_MAX = 2 * LINE

interface Sent {
  readonly from: number
  readonly to: number
  readonly message: unknown
  readonly text: string
  readonly sentMicros: number
  readonly sentY: number
  readonly arrivesMicros: number | undefined
  receivedY: number | undefined
}

/** Lays out a run between two instants, without heartbeat traffic. */
export function spaceTimeOf(
  plan: Plan,
  playback: Playback<unknown>,
  labels: RunLabels,
  startMicros: number,
  endMicros: number,
): SpaceTime {
  const layout = new Layout(labels, (plan.messageMs ?? MESSAGE_MS) * 1000, startMicros)
  const last = playback.frameAt(endMicros)
  for (let number = 0; number <= last; number++) {
    const frame = playback.frame(number)!
    if (frame.atMicros >= startMicros) layout.add(frame)
  }
  const { violation } = playback
  return layout.finish(plan.faults, Math.min(endMicros, violation ? violation.atMs * 1000 : endMicros))
}

/** The position of an instant, interpolated between the drawn ones. */
export function yAt(ticks: readonly Tick[], atMicros: number): number {
  const place = ticks.findLastIndex((tick) => tick.atMicros <= atMicros)
  if (place < 0) return 0
  const [before, after] = [ticks[place]!, ticks[place + 1]]
  if (after === undefined) return before.y
  return before.y + ((after.y - before.y) * (atMicros - before.atMicros)) / (after.atMicros - before.atMicros)
}

class Layout {
  readonly #labels: RunLabels
  readonly #messageMicros: number
  readonly #sent: Sent[] = []
  readonly #notes: Note[] = []
  readonly #ticks: Tick[]

  constructor(labels: RunLabels, messageMicros: number, startMicros: number) {
    this.#ticks = [{ atMicros: startMicros, y: 0 }]
    this.#labels = labels
    this.#messageMicros = messageMicros
  }

  /** A node's remarks stand between the message that it received and those that it sends. */
  add(frame: Frame<unknown>): void {
    const { atMicros, events } = frame
    for (const event of events) if (event.type === 'received') this.#add(atMicros, event)
    for (const remark of this.#labels.remarks(frame))
      this.#note(atMicros, remark.node, 'remark', '', { remark })
    for (const event of events) if (event.type !== 'received') this.#add(atMicros, event)
  }

  #add(atMicros: number, event: TraceEvent): void {
    if (event.type === 'sent') this.#send(atMicros, event)
    else if (event.type === 'received') {
      // A node may send the same object again, and a paused node receives a message after its arrival.
      const sent = this.#sent.findLast(
        ({ to, message, arrivesMicros = Number.POSITIVE_INFINITY, receivedY }) =>
          message === event.message &&
          to === event.to &&
          arrivesMicros <= atMicros &&
          receivedY === undefined,
      )
      if (sent) sent.receivedY = this.#advance(atMicros, 0)
    } else if (event.type === 'asked')
      this.#note(atMicros, event.node, 'asked', this.#labels.request(event.operation))
    else if (event.type === 'answered')
      this.#note(atMicros, event.node, event.outcome, this.#labels.result?.(event.value) ?? '')
    else if (event.type === 'died') this.#note(atMicros, event.node, 'died', '')
    else if (event.type === 'started' && atMicros > 0) this.#note(atMicros, event.node, 'restarted', '')
    else if (event.type === 'fault') {
      const { kind, nodes, amount } = event.fault
      if (kind === 'pause') this.#note(atMicros, nodes[0]!, 'paused', '')
      else if (kind === 'wall-jump') this.#note(atMicros, nodes[0]!, 'clock', String(amount))
      else if (kind === 'partition') this.#advance(atMicros, 0)
    }
  }

  finish(faults: readonly Fault[], endMicros: number): SpaceTime {
    this.#advance(Math.max(endMicros, this.#ticks.at(-1)!.atMicros), LINE)
    const ticks = this.#ticks
    const arrows = this.#sent.map(
      ({ from, to, sentY, receivedY, arrivesMicros = 0, sentMicros, text }): Arrow => {
        const arrow = { from, to, sentY, receivedY }
        if (receivedY !== undefined || arrivesMicros <= endMicros) return arrow
        return {
          ...arrow,
          isPending: true,
          ...(endMicros - sentMicros > this.#messageMicros && { overdue: text }),
        }
      },
    )
    const outages = faults.flatMap(({ kind, nodes, others = [], atMs, forMs }): Outage[] => {
      if (kind !== 'crash' && kind !== 'pause' && kind !== 'partition') return []
      const [fromY, toY] = [yAt(ticks, atMs * 1000), yAt(ticks, (atMs + forMs) * 1000)]
      return [{ type: kind, nodes: [...nodes, ...others], fromY, toY }]
    })
    return { arrows, notes: this.#notes, outages, ticks }
  }

  #send(atMicros: number, { from, to, message, takesMicros }: Extract<TraceEvent, { type: 'sent' }>): void {
    const text = this.#labels.message(message)
    if (text === undefined || from === to) return
    const last = this.#notes.at(-1)
    const isBroadcast = last?.atMicros === atMicros && last.node === from && last.text === text
    const sentY = isBroadcast ? last.y : this.#note(atMicros, from, 'sent', text, { to })
    const arrivesMicros = takesMicros === undefined ? undefined : atMicros + takesMicros
    this.#sent.push({
      from,
      to,
      message,
      text,
      sentMicros: atMicros,
      sentY,
      arrivesMicros,
      receivedY: undefined,
    })
  }

  #note(
    atMicros: number,
    node: number,
    type: Note['type'],
    text: string,
    more?: Pick<Note, 'to' | 'remark'>,
  ): number {
    const y = this.#advance(atMicros, LINE)
    this.#notes.push({ atMicros, y, node, type, text, ...more })
    return y
  }

  /** Moves down to an instant, by `atLeast` px or more. */
  #advance(atMicros: number, atLeast: number): number {
    const last = this.#ticks.at(-1)!
    const delays = (atMicros - last.atMicros) / this.#messageMicros
    const gap = delays === 0 ? 0 : Math.min(GAP_MAX, Math.max(GAP_MIN, delays * LINE))
    const y = last.y + Math.round(Math.max(gap, atLeast))
    this.#ticks.push({ atMicros, y })
    return y
  }
}
