import type { AcceptorState } from '../../../src/protocols/consensus/paxos/index.ts'
import type { ExploredDisk, Fingerprint } from '../../simulator/index.ts'

/** The acceptor state for one of a run's independent decisions. */
export interface PaxosUnit {
  readonly decision: number
  readonly state: AcceptorState
}

export class PaxosDisk implements ExploredDisk<PaxosUnit> {
  readonly states: Map<number, AcceptorState>
  /** Called with each write that becomes durable. */
  watcher: (unit: PaxosUnit) => void = () => {}

  constructor(states: Iterable<readonly [number, AcceptorState]> = []) {
    this.states = new Map(states)
  }

  write(unit: PaxosUnit): void {
    this.states.set(unit.decision, unit.state)
    this.watcher(unit)
  }

  copy(): PaxosDisk {
    return new PaxosDisk(this.states)
  }

  fingerprint(into: Fingerprint): void {
    into.value([...this.states])
  }
}
