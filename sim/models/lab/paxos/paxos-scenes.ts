import type { PaxosOptions } from '../../../../src/protocols/consensus/paxos/index.ts'
import type { PlannedOperation } from '../../../simulator/index.ts'
import { paxosModel } from '../../paxos/paxos-model.ts'
import type { PaxosTypes } from '../../paxos/paxos-types.ts'
import { calmPlan, cuts, MESSAGE_MS, type Setup, steadyPlan, withFaults, withRequests } from '../plans.ts'
import { letterOf, type Scene } from '../scene.ts'
import { client, receives, sends } from '../steps.ts'
import { DECISION, PAXOS_LABELS, type PaxosView, paxosView } from './paxos-view.ts'

type PaxosScene = Scene<PaxosView, PaxosTypes>

const [N1, N2, N3] = [0, 1, 2] as const
const START_MS = 20
/** Longer than a tick, so that a preempted proposer retries before its rival has finished phase 2. */
export const DUEL_MESSAGE_MS = 25
/** Time between the requests of the two dueling clients. */
export const DUEL_OFFSET_MS = 10
/** Time from a first request to a second one that comes after its outcome. */
export const SECOND_REQUEST_MS = 60

/** Two clients propose different values at nearly the same time. */
export const paxosScene: PaxosScene = sceneOf((seed) =>
  withRequests(calmPlan(setupOf(null), seed), proposal(0, N1, START_MS), proposal(1, N3, START_MS + 15)),
)

/** Two proposers without backoff preempt each other for ever. */
export const livelockScene: PaxosScene = livelockFrom(START_MS)

/** The same duel with the default backoff, which ends it. */
export const backoffScene: PaxosScene = {
  ...duel(null, START_MS),
  steps: {
    proposed: client('asked', 1),
    preempted: receives('prepare', N1),
    accept: sends('accept'),
    chosen: sends('chosen'),
  },
}

/** The second request has the higher ballot, so its value is chosen. */
export const laterFirstScene: PaxosScene = {
  ...sceneOf((seed) =>
    withRequests(
      steadyPlan(setupOf(null), seed),
      proposal(0, N1, START_MS),
      proposal(1, N3, START_MS + MESSAGE_MS / 2),
    ),
  ),
  steps: {
    first: sends('prepare', N1),
    second: sends('prepare', N3),
    preempted: receives('prepare', N1),
    chosen: client('answered', 1),
    answered: client('answered', 0),
  },
}

/** The livelock, with the first request at `startMs`. */
export function livelockFrom(startMs: number): PaxosScene {
  return {
    ...duel({ backOffMs: 0 }, startMs),
    steps: {
      proposed: client('asked', 1),
      accept: sends('accept'),
      refused: sends('refuse'),
      again: ({ nodes }) => nodes.some(({ promised = '' }) => Number.parseInt(promised, 10) >= 6),
    },
  }
}

/** n3 proposes after a value was chosen without it, and must adopt that value. The first request is at `startMs`. */
export function chosenValueFrom(startMs: number): PaxosScene {
  const secondMs = startMs + SECOND_REQUEST_MS
  return {
    ...sceneOf((seed) =>
      withFaults(
        withRequests(steadyPlan(setupOf(null), seed), proposal(0, N1, startMs), proposal(1, N3, secondMs)),
        ...cuts(N3, [N1], startMs - 10, paxosModel.chaosMs - startMs),
        // n2 would otherwise answer with the outcome, and phase 1 would not be shown.
        { kind: 'lost-type', messageType: 'chosen', atMs: startMs, forMs: secondMs - startMs, nodes: [] },
      ),
    ),
    steps: {
      chosen: client('answered', 0),
      second: client('asked', 1),
      reported: sends('promise', N2),
      adopted: sends('accept', N3),
      answered: client('answered', 1),
    },
  }
}

function duel(options: PaxosOptions | null, startMs: number): PaxosScene {
  return sceneOf((seed) =>
    withRequests(
      steadyPlan(setupOf(options), seed, DUEL_MESSAGE_MS),
      proposal(0, N1, startMs),
      proposal(1, N3, startMs + DUEL_OFFSET_MS),
    ),
  )
}

function sceneOf(plan: PaxosScene['plan']): PaxosScene {
  return {
    kind: 'paxos',
    model: paxosModel,
    plan,
    view: paxosView,
    labels: PAXOS_LABELS,
    asks: (nodes) => nodes.flatMap(({ isUp }, node) => (isUp ? [node] : [])),
    operation: operationOf,
  }
}

function setupOf(options: PaxosOptions | null): Setup {
  return { model: paxosModel, nodes: 3, settings: options }
}

function proposal(number: number, node: number, atMs: number): Omit<PlannedOperation, 'client'> {
  return { atMs, node, operation: operationOf(number) }
}

function operationOf(number: number): PaxosTypes['operation'] {
  return { decision: DECISION, value: letterOf(number) }
}
