import type { NodeId } from '../../src/protocols/consensus/index.ts'
import type { Shown } from './process.ts'
import type { HandEvent, World } from './world.ts'

/** The processes of a scenario, and the commands of its protocol. */
export interface Cast<M extends Shown> {
  readonly world: World<M>
  /** Time step, shorter than any timeout. */
  readonly stepMs: number
  /** Its own commands. */
  command(name: string, args: readonly string[]): void
  /** The lines that `show` prints. */
  readonly state: readonly string[]
  shown(message: M): string
}

/** Begins a scenario, with the first line of a file; lines go to `trace`. */
export type Casting<M extends Shown> = (args: readonly string[], trace: (line: string) => void) => Cast<M>

/**
 * Plays a scenario: blocks of commands, each followed by `----` and everything that happens, to a blank line. Returns
 * the text as it should read. The first command names the cast; besides its own, these are there:
 *
 *     run [until <end of a line>]    everything goes on, until nothing is left to do
 *     wait 5000                      the same, while so many ms go by
 *     hold a>b [commit] | b disk     keeps back messages, writes, or work (`b work`); `a>*` matches all receivers
 *     release [a>b [commit]]         no more
 *     lose a>b [commit]              drops messages in flight
 *     part a b | d, heal             the network
 *     crash a [keeping 1]            with so many of its pending writes
 *     start a [without disk]
 *     show
 */
export function playScenario<M extends Shown>(
  text: string,
  castings: Readonly<Record<string, Casting<M>>>,
): string {
  const play = new Play(castings)
  return text
    .trimEnd()
    .split('\n\n')
    .map((block) => {
      const commands = block.split('\n----')[0]!
      if (!block.includes('\n----')) return block
      return [commands, '----', ...commands.split('\n').flatMap((line) => play.run(line))].join('\n')
    })
    .join('\n\n')
    .concat('\n')
}

/** More events than any terminating scenario needs. */
const EVENTS_MAX = 1_000

class Play<M extends Shown> {
  readonly #castings: Readonly<Record<string, Casting<M>>>
  #cast: Cast<M> | undefined
  #lines: string[] = []
  /** Patterns of the events that are held back. */
  #held: readonly string[] = []
  /** The nodes on one side of a partition; empty if there is none. */
  #side: readonly string[] = []

  constructor(castings: Readonly<Record<string, Casting<M>>>) {
    this.#castings = castings
  }

  run(line: string): readonly string[] {
    if (line.startsWith('#')) return []
    const [command = '', ...args] = line.split(' ')
    const casting = this.#castings[command]
    this.#lines = []
    if (casting) {
      this.#cast = casting(args, (line) => void this.#lines.push(line))
      // Omit the startup, which is the same in every scenario.
      this.#cast.world.pass(0)
      this.#goOn()
      this.#lines = []
    } else this.#command(command, args)
    return this.#lines
  }

  #command(command: string, args: readonly string[]): void {
    const { world, state } = this.#cast!
    const [first = '', ...others] = args
    const rest = args.join(' ')
    switch (command) {
      case 'run':
        this.#goOn(others.join(' '))
        break
      case 'wait':
        this.#wait(Number(first))
        break
      case 'hold':
        this.#held = [...this.#held, rest]
        break
      case 'release':
        this.#held = this.#held.filter((held) => rest !== '' && held !== rest)
        break
      case 'lose':
        for (const event of world.events) if (this.#isMeant(event, rest)) world.lose(event)
        break
      case 'part':
        this.#side = rest.split(' | ')[0]!.split(' ')
        break
      case 'heal':
        this.#side = []
        break
      case 'crash':
        world.process(first as NodeId).crash(Number(others[1] ?? 0))
        break
      case 'start':
        if (others.length > 0) world.process(first as NodeId).loseDisk()
        world.process(first as NodeId).start()
        break
      case 'show':
        this.#lines.push(...state)
        break
      default:
        this.#cast!.command(command, args)
    }
  }

  /** One event after another, up to the one that leads to a line which ends so. */
  #goOn(until = ''): void {
    const { world } = this.#cast!
    for (let count = 0; count < EVENTS_MAX; count++) {
      const event = world.events.find((each) => !this.#held.some((held) => this.#isMeant(each, held)))
      if (event === undefined) return
      const before = this.#lines.length
      this.#happen(event)
      if (until !== '' && this.#lines.slice(before).some((line) => line.endsWith(until))) return
    }
    throw new Error('a scenario comes to an end')
  }

  #happen(event: HandEvent<M>): void {
    const { world } = this.#cast!
    if (event.type === 'done') world.happen(event)
    else {
      const { from, to } = event
      const isParted = this.#side.length > 0 && this.#side.includes(from) !== this.#side.includes(to)
      const isLost = isParted || world.process(to).driver === undefined
      this.#lines.push(`${this.#shown(event)}${isLost ? ' is lost' : ''}`)
      if (isLost) world.lose(event)
      else world.happen(event)
    }
  }

  #wait(ms: number): void {
    const { world, stepMs } = this.#cast!
    for (let waitedMs = stepMs; waitedMs <= ms; waitedMs += stepMs) {
      const before = this.#lines.length
      world.pass(stepMs)
      this.#goOn()
      if (this.#lines.length > before) this.#lines.splice(before, 0, `after ${waitedMs / 1000} s`)
    }
  }

  /** `a>b`, `a>* commit`, `b disk` */
  #isMeant(event: HandEvent<M>, words: string): boolean {
    const [first = '', others = ''] = words.split('*')
    const shown = this.#shown(event)
    return (
      shown.startsWith(first) && shown.slice(first.length + 1).startsWith(words.includes('*') ? others : '')
    )
  }

  #shown(event: HandEvent<M>): string {
    if (event.type === 'done') return `${event.node} ${event.what === 'disk' ? 'disk' : 'work'}`
    return `${event.from}>${event.to} ${this.#cast!.shown(event.message)}`
  }
}
