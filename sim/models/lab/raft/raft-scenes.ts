import type { Message } from '../../../../src/protocols/consensus/index.ts'
import type { RaftOptions } from '../../../../src/protocols/consensus/raft/index.ts'
import type { Plan } from '../../../simulator/index.ts'
import { ELECTION_TIMEOUT_MS } from '../../raft/raft-settings.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { allCommit, leads, logScene, SCRIPT_MS, stores } from '../log/log-scenes.ts'
import { paperRaft } from '../log/raft.ts'
import { steadyPlan } from '../plans.ts'
import type { Condition, Scene } from '../scene.ts'
import { Script } from '../script.ts'
import { client, happens, hears, receives, sends } from '../steps.ts'
import { hasRoleChanged, type RaftNodeView, raftView } from './raft-view.ts'

// A script injects only faults and requests. Which timer expires first is up to the cores, so each scene has a seed with
// which the nodes that its captions name do.

type RaftScene = Scene<RaftNodeView, LogTypes<Message>>
type RaftScript = Script<RaftNodeView, LogTypes<Message>>
type Step = Condition<RaftNodeView>

const [N1, N2, N3, N4, N5] = [0, 1, 2, 3, 4] as const
/** Time between two acts of a script that do not depend on each other. */
const PAUSE_MS = 30

/** The first election, and one write. */
export const electionScene: RaftScene = raftScene(4, (script) => script.until(leads(N1)).wait(120).ask(N1), {
  waiting: ({ nodes }) => nodes.every(({ timer }) => timer !== undefined),
  candidate: sends('RequestVote', N1),
  voted: sends('VoteGranted'),
  elected: leads(N1),
  followed: receives('AppendEntries'),
  appended: client('asked', 0),
  committed: client('answered', 0),
  learned: allCommit('a'),
})

/** Two of four survivors time out together, and each gets two votes. */
export const splitVoteScene: RaftScene = raftScene(
  1_395_297_957,
  (script) =>
    script
      .wait(SCRIPT_MS)
      .crash(N1)
      .until(campaigns(N2, 2))
      .fault({ kind: 'clog', forMs: 8, nodes: [N2], others: [N4] })
      .fault({ kind: 'clog', forMs: 8, nodes: [N5], others: [N3] }),
  {
    crashed: ({ nodes }) =>
      nodes.every(({ timer }) => (timer?.timeoutMs ?? 0) < ELECTION_TIMEOUT_MS) && nodes[N1]!.role === 'down',
    candidates: (frame) => frame.nodes[N2]!.votes.length > 0 && frame.nodes[N5]!.votes.length > 0,
    split: hears(N4, 'RequestVote', N2),
    retried: campaigns(N5, 3),
    elected: leads(N5),
  },
)

/** A node that lacks a committed entry times out first, and is not elected. */
export const shortLogScene: RaftScene = raftScene(
  2_030_837,
  (script) => script.wait(SCRIPT_MS).cut([N1], [N4, N5]).ask(N1).wait(PAUSE_MS).heal().crash(N1),
  {
    committed: client('answered', 0),
    crashed: happens('died'),
    candidate: sends('RequestVote', N5),
    refused: ({ nodes }) => nodes[N5]!.votes.length === 2,
    elected: leads(N2),
    caughtUp: allCommit('a'),
  },
)

/** A follower returns two terms later with entries that were never committed. */
export const overwriteScene: RaftScene = raftScene(
  27,
  (script) =>
    script
      .wait(SCRIPT_MS)
      .cut([N1], [N3, N4, N5])
      .ask(N1)
      .wait(PAUSE_MS / 2)
      .ask(N1)
      .wait(PAUSE_MS / 2)
      .heal()
      .crash(N1, N2)
      .until(leads(N3))
      .wait(PAUSE_MS)
      .ask(N3)
      .wait(PAUSE_MS)
      .crash(N3)
      .wait(PAUSE_MS)
      .start(N2),
  {
    stranded: stores('b', N2),
    crashed: happens('died'),
    diverged: client('answered', 2),
    elected: leads(N4),
    rejected: sends('AppendEntriesReject', N2),
    overwritten: stores('c', N2),
    committed: allCommit('c'),
  },
)

/** A partition leaves the leader with one follower. */
export const minorityScene: RaftScene = raftScene(
  15,
  (script) =>
    script
      .wait(SCRIPT_MS)
      .cut([N1, N2], [N3, N4, N5])
      .wait(PAUSE_MS)
      .ask(N1)
      .until(leads(N4))
      .wait(PAUSE_MS)
      .ask(N4)
      .wait(PAUSE_MS)
      .heal(),
  {
    cut: happens('fault'),
    stuck: ({ nodes }) => nodes[N1]!.replicas[1] === 2,
    steppedDown: ({ nodes }) => nodes[N1]!.role === 'follower',
    elected: leads(N4),
    committed: client('answered', 1),
    healed: allCommit('b'),
  },
)

/** Steps (a) to (c) of figure 8 of the Raft paper. */
const FIGURE_8: Record<string, Step> = {
  a: stores('a', N2),
  b: leads(N5),
  reelected: leads(N1),
  c: ({ nodes }) => nodes[N1]!.replicas[1] === 3,
}

/** Figure 8 (d): an entry that a majority stores is overwritten. */
export const figure8OverwrittenScene: RaftScene = figure8(0, {
  crashed: happens('died'),
  elected: leads(N5),
  overwritten: (frame) => frame.nodes[N1]!.commitIndex === 3 && allCommit('')(frame),
})

/** Figure 8 (e): the leader first commits an entry of its own term. */
export const figure8CommittedScene: RaftScene = figure8(PAUSE_MS / 2, {
  committed: ({ nodes }) => nodes[N1]!.commitIndex === 3,
  refused: ({ nodes }) => nodes[N5]!.votes.length === 2,
  kept: (frame) => frame.nodes[N1]!.commitIndex === 4 && allCommit('a')(frame),
})

/**
 * n1 is cut off `cutAfterMs` after n3 and n4 have acknowledged `a`; only with a delay does the no-op of term 4 reach
 * them. Each message carries one entry, or the no-op would arrive together with `a`.
 */
function figure8(cutAfterMs: number, steps: Record<string, Step>): RaftScene {
  const script = (start: RaftScript): RaftScript => {
    start
      // The first election fails, so that the terms are those of the paper.
      .fault({ kind: 'lost-type', messageType: 'VoteGranted', forMs: 400, nodes: [] })
      .wait(SCRIPT_MS)
      .cut([N1], [N3, N4, N5])
      .ask(N1)
      .wait(PAUSE_MS)
      .heal()
      .crash(N1)
      .wait(PAUSE_MS)
      .start(N1)
      .until(sends('VoteGranted', N4))
      .cut([N5], [N1, N2, N3, N4])
      .wait(PAUSE_MS)
      .heal()
      .crash(N5)
      .wait(10 * PAUSE_MS)
      .start(N5)
      .until(sends('VoteGranted', N4))
      .cut([N1], [N2, N5])
      .until(sends('AppendEntriesAck', N4))
    return start
      .wait(cutAfterMs)
      .cut([N1], [N3, N4])
      .wait(PAUSE_MS - cutAfterMs)
      .crash(N1)
      .until(hasLeader)
      .wait(2 * PAUSE_MS)
      .heal()
      .start(N1)
  }
  return raftScene(41_851, script, { ...FIGURE_8, ...steps }, { maxMessageBytes: 1 })
}

function raftScene(
  seed: number,
  script: (script: RaftScript) => RaftScript,
  steps: Record<string, Step>,
  options?: RaftOptions,
): RaftScene {
  const protocol = paperRaft(5, options)
  /** Kept, since a script replays the run for each of its conditions. */
  let plan: Plan | undefined
  const scene: RaftScene = {
    ...logScene(protocol, () => {
      plan ??= script(new Script(scene, steadyPlan(protocol, seed))).plan
      return plan
    }),
    kind: 'raft-ring',
    view: raftView,
    hasChanged: hasRoleChanged,
    steps,
  }
  return scene
}

function campaigns(node: number, term: number): Step {
  return ({ nodes }) => nodes[node]!.role === 'candidate' && nodes[node]!.epoch === term
}

function hasLeader({ nodes }: { readonly nodes: readonly RaftNodeView[] }): boolean {
  return nodes.some(({ role }) => role === 'leader')
}
