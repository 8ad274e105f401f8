import { describe, expect, test } from 'vitest'
import { runScenario, SCENARIOS } from '../../sim/models/lab/index.ts'
import { WORDS } from '../../web/lab/page/dictionary.js'
import { diagramLines, stateLines } from './visible.ts'

const all = (count: number, state: string) =>
  Array.from({ length: count }, (_, node) => `n${node + 1} = ${state}`)
const VIOLATED = 'violated: T1 all decide alike'

const LIVELOCK = {
  proposed: ['n1 client: propose(a)', 'n3 client: propose(b)', 'n1 = promised 1.1', 'n3 = promised 1.3'],
  accept: ['n1 > n2 n3: Prepare(2.1)', 'n3 > n1 n2: Accept(1.3, b)'],
  refused: ['n1 > n3: Nack(1.3)', 'n2 > n3: Nack(1.3)'],
  again: [
    'Prepare(3.3)',
    'Prepare(4.1)',
    'Prepare(5.3)',
    'n1 = promised 6.1, accepted a, chosen -',
    'n2 = promised 5.3, accepted -',
  ],
}
const FIGURE_8 = {
  a: [
    'n1 = leader 2 [·2 | a2]',
    'n1 > n2 n3(lost) n4(lost) n5(lost): AppendEntries(a)',
    'n2 = follower 2 [·2 | a2]',
  ],
  b: [
    'n1 crash',
    'n1 restart',
    'n3 > n5: VoteGranted',
    'n4 > n5: VoteGranted',
    'n5 = leader 3 [·2 | ·3]',
    'n5 > n1(lost) n2(lost) n3(lost) n4(lost)',
  ],
  reelected: ['n5 crash', 'n5 restart', 'n5 refuses n1: last term 2 < 3', 'n1 = leader 4 [| ·2 a2 ·4]'],
  c: [
    'cut: n1-n2 n1-n5',
    'n1 > n3 n4: AppendEntries(a)',
    'n1 cannot commit entry 2: term 2 < 4',
    'n1 = leader 4 [| ·2 a2 ·4]',
  ],
}
const ISOLATED_B = [
  'Stock A > Coordinator: VOTE-YES',
  'Stock B > Coordinator: VOTE-YES',
  'cut: Coordinator-Stock B Stock A-Stock B',
]
const PRECOMMITTED = [
  'Coordinator > Stock A Stock B(lost): PRECOMMIT',
  'Stock A > Coordinator: STATE(precommitted)',
]
const BOTH_LOCKED = ['Stock A = 100 locked', 'Stock B = 100 locked']
const PAUSED_HOLDER = {
  granted: ['Client A = token 1'],
  paused: ['Client A pause'],
  expired: ['Lock > Client B: Granted(token 2)', 'Client A = token 1'],
  written: ['Storage = token - [b2]', 'Client B > Lock: Release'],
  resumed: ['Client A > Storage: Write(a, token 1)'],
}
const ISOLATED_N3 = [...all(3, '1 visitors'), 'cut: n1-n3 n2-n3']

/**
 * What each caption names, for each scene of each scenario. An item is a part of a line of `visible.ts`: of the diagram
 * since the step before, or of the cluster view at this step.
 */
const NAMED = {
  'raft-election': [
    {
      waiting: all(5, 'follower 0 [] timer'),
      candidate: [
        'n1 times out: candidate in term 1',
        'n1 = candidate 1 [] votes 1',
        'n1 > n2 n3 n4 n5: RequestVote(1)',
      ],
      voted: ['n2 > n1: VoteGranted', 'n5 > n1: VoteGranted'],
      elected: ['n1 wins term 1: 3 of 5 votes', 'n1 = leader 1 [| ·1]'],
      followed: ['n2 = follower 1 [| ·1] timer'],
      appended: ['n1 client: put(a)', 'n1 = leader 1 [·1 | a1]', 'n1 > n2 n3 n4 n5: AppendEntries(a)'],
      committed: ['n1 commits entry 2: on 3 of 5', 'n1 success', 'n2 = follower 1 [·1 | a1]'],
      learned: ['n2 = follower 1 [·1 a1]', 'n5 = follower 1 [·1 a1]'],
    },
  ],
  'raft-split-vote': [
    {
      crashed: ['n1 crash'],
      candidates: ['n2 = candidate 2 [·1] votes 1', 'n5 = candidate 2 [·1] votes 1', 'RequestVote(2)'],
      split: [
        'n3 refuses n5: voted for n2',
        'n4 refuses n2: voted for n5',
        'n2 = candidate 2 [·1] votes 2',
        'n5 = candidate 2 [·1] votes 2',
      ],
      retried: ['n5 times out: candidate in term 3', 'n2 = candidate 2'],
      elected: ['n2 > n5: VoteGranted', 'n5 = leader 3 [·1 | ·3]'],
    },
  ],
  'raft-short-log': [
    {
      committed: ['n1 > n2 n3 n4(lost) n5(lost): AppendEntries(a)', 'n1 commits entry 2', 'n1 success'],
      crashed: ['n1 crash'],
      candidate: ['n5 = candidate 2 [·1]', 'RequestVote(2)'],
      refused: ['n4 > n5: VoteGranted', 'n2 refuses n5: last index 1 < 2', 'n3 refuses n5: last index 1 < 2'],
      elected: ['n2 times out', 'n2 = leader 3 [·1 a1 | ·3]'],
      caughtUp: [
        'n4 rejects: has no entry 2',
        'n5 rejects: has no entry 2',
        'n2 > n4 n5: AppendEntries(a, no-op)',
        'n5 = follower 3 [·1 a1 ·3]',
      ],
    },
  ],
  'raft-overwrite': [
    {
      stranded: ['n1 = leader 1 [·1 | a1 b1]', 'n2 = follower 1 [·1 | a1 b1]', 'n3 = follower 1 [·1]'],
      crashed: ['n1 crash', 'n2 crash'],
      diverged: ['n3 wins term 2', 'n3 = leader 2 [·1 ·2 c2]', 'n2 = down 1 [| ·1 a1 b1]'],
      elected: ['n3 crash', 'n2 restart', 'n4 wins term 3'],
      rejected: ['n2 rejects: entry 3 has term 1, not 2'],
      overwritten: ['n4 > n2: AppendEntries(no-op, c, no-op)', 'n2 discards a, b from index 2'],
      committed: [
        'n2 = follower 3 [·1 ·2 c2 ·3]',
        'n4 = leader 3 [·1 ·2 c2 ·3]',
        'n5 = follower 3 [·1 ·2 c2 ·3]',
      ],
    },
  ],
  'raft-minority': [
    {
      cut: ['n1 = leader', 'cut: n1-n3 n1-n4 n1-n5 n2-n3 n2-n4 n2-n5'],
      stuck: ['n1 client: put(a)', 'n2 > n1: AppendEntriesAck(2)', 'n1 = leader 1 [·1 | a1]'],
      steppedDown: ['n1 steps down: no majority answers', 'n1 = follower 1 [·1 | a1]'],
      elected: ['n4 times out', 'n4 wins term 2: 3 of 5 votes'],
      committed: ['n4 = leader 2 [·1 ·2 b2]', 'n4 success'],
      healed: [
        'cut: none',
        'n1 discards a',
        'n2 discards a',
        'n1 not executed',
        'n1 = follower 2 [·1 ·2 b2]',
      ],
    },
  ],
  'raft-figure-8': [
    {
      ...FIGURE_8,
      crashed: ['n1 = down 4 [| ·2 a2 ·4]', ...[2, 3, 4].map((node) => `n${node} = follower 4 [·2 | a2]`)],
      elected: ['n5 = leader 5 [| ·2 ·3 ·5]', ...[2, 3, 4].map((node) => `n${node} > n5: VoteGranted`)],
      overwritten: [
        'n5 > n2 n3 n4: AppendEntries(no-op)',
        ...[1, 2, 3, 4].flatMap((node) => [`n${node} discards a`, `n${node} = follower 5 [·2 ·3 ·5]`]),
      ],
    },
    {
      ...FIGURE_8,
      committed: ['n1 commits entry 3: on 3 of 5', 'n1 = leader 4 [·2 a2 ·4]'],
      refused: ['n1 crash', 'n3 refuses n5: last term 3 < 4', 'n4 refuses n5: last term 3 < 4'],
      kept: [
        'n4 = leader 6 [·2 a2 ·4 ·6]',
        'n5 discards no-op from index 2',
        ...[1, 2, 3, 5].map((node) => `n${node} = follower 6 [·2 a2 ·4 ·6]`),
      ],
    },
  ],
  'paxos-livelock': [
    LIVELOCK,
    {
      proposed: LIVELOCK.proposed,
      preempted: ['n1 = promised 1.3'],
      accept: ['n3 > n1 n2: Accept(1.3, b)', 'n1 = promised 1.3'],
      chosen: ['n1 > n3: Accepted(1.3)', 'n3 success: b'],
    },
  ],
  'paxos-order': [
    {
      first: ['n1 client: propose(a)', 'Prepare(1.1)'],
      second: ['n3 client: propose(b)', 'Prepare(1.3)'],
      preempted: all(3, 'promised 1.3, accepted -'),
      chosen: ['Accept(1.3, b)', 'Chosen(b)'],
      answered: ['n1 success: b'],
    },
  ],
  'zab-order': [
    LIVELOCK,
    {
      first: ['PROPOSE(1:1, a)'],
      second: ['PROPOSE(1:2, b)', 'n3 = leader 1 [·1:0 | a1:1 b1:2]'],
      committed: ['n3 = leader 1 [·1:0 a1:1 | b1:2]'],
      ordered: ['n1 = follower 1 [·1:0 a1:1 b1:2]', 'n2 = follower 1 [·1:0 a1:1 b1:2]'],
    },
  ],
  'chosen-value': [
    {
      chosen: ['n2 = promised 1.1, accepted a, chosen -', 'cut: n1-n3', 'n1 > n2(lost) n3(lost): Chosen(a)'],
      second: ['n3 client: propose(b)', 'n3 = promised 1.3, accepted -'],
      reported: ['n2 > n3: Promise(1.3, a)'],
      adopted: ['Accept(1.3, a)'],
      answered: ['n3 success: a'],
    },
    {
      created: ['n3 = leader 1 [·1:0 a1:1] a v0'],
      second: ['n3 = leader 1 [·1:0 a1:1 | b1:2] a v0'],
      changed: ['n1 = follower 1 [·1:0 a1:1 b1:2] b v1', 'n2 = follower 1 [·1:0 a1:1 b1:2] b v1'],
    },
  ],
  'leader-crash': [
    {
      committed: ['n1 > n3: AppendEntriesAck(2)', 'n3 success', 'n2 = follower 1 [·1]'],
      crashed: ['n3 = down 1 [| ·1 a1 b1]', 'n1 = follower 1 [·1 | a1]'],
      refused: ['n2 times out', 'n1 refuses n2: last index 1 < 2'],
      elected: ['n1 = leader 3 [·1 | a1 ·3]'],
      continued: ['n1 > n2: AppendEntries(a, no-op)', 'n1 = leader 3 [·1 a1 ·3 c3]'],
      caughtUp: ['n3 discards b', 'n3 = follower 3 [·1 a1 ·3 c3]'],
    },
    {
      committed: ['n1 > n3: ACK(1:1)', 'n3 success', 'n2 = follower 1 [·1:0]'],
      crashed: ['n3 = down 0 [| ·1:0 a1:1 b1:2]', 'n1 = follower 1 [·1:0 | a1:1]'],
      synchronized: [
        'n2 > n1 n3(lost): NOTIFICATION(n1)',
        'n1 > n2: DIFF',
        'n1 > n2: PROPOSE(1:1, a)',
        'n1 = candidate',
      ],
      elected: ['n2 > n1: ACKLD', 'n1 = leader 2'],
      continued: ['PROPOSE(2:1, c)', 'COMMIT(2:1)'],
      caughtUp: ['n1 > n3: TRUNC(1:1)', 'n3 discards b', 'n3 = follower 2 [·1:0 a1:1 ·2:0 c2:1]'],
    },
    {
      committed: ['n1 > n3: Accepted(3)', 'n3 success', 'n2 = follower 3 [·3]'],
      crashed: ['n3 = down 0 [| ·3 a3 b3]', 'n1 = follower 3 [·3 | a3]'],
      reported: ['n2 > n1 n3(lost): Prepare(5)', 'n1 > n2: Promise(5, a)'],
      elected: ['n2 > n1 n3(lost): Accept(5, a, no-op)', 'n2 = leader 5'],
      continued: ['Accept(5, c)', 'n2 success'],
      caughtUp: ['n3 > n2: CatchUp', 'n3 = follower 5 [·3 a3 ·5 c5]'],
    },
  ],
  '2pc-blocking': [
    {
      paused: ['Stock B pause'],
      locked: ['Stock A > Coordinator: VOTE-YES', 'Stock A = 100 locked'],
      conflict: ['client: transfer(3)', 'Stock A > Coordinator: VOTE-NO'],
      voted: ['Stock B > Coordinator: VOTE-YES'],
      released: ['COMMIT', 'Stock A = 97 free', 'Stock B = 103 free'],
    },
  ],
  '2pc-single-point': [
    {
      crashed: [
        'Stock A > Coordinator(lost): VOTE-YES',
        'Stock B > Coordinator(lost): VOTE-YES',
        'Coordinator crash',
      ],
      inquired: [
        'Stock A > Coordinator(lost) Stock B: DECISION-REQ',
        'Stock B > Coordinator(lost) Stock A: DECISION-REQ',
        ...BOTH_LOCKED,
      ],
      restarted: ['Coordinator restart', 'Coordinator = 100 free [epoch]'],
      aborted: [
        'Coordinator > Stock A: ABORT',
        'Coordinator > Stock B: ABORT',
        'Stock A = 100 free',
        'Stock B = 100 free',
      ],
    },
  ],
  '2pc-inconsistency': [
    {
      cut: ISOLATED_B,
      lost: ['Coordinator = 100 free [epoch commit]', 'Coordinator > Stock A Stock B(lost): COMMIT'],
      differ: ['Stock A = 97 free', 'Stock B = 100 locked'],
      repaired: ['cut: none', 'Coordinator > Stock B: COMMIT', 'Stock B = 103 free'],
    },
  ],
  '2pc-fault-tolerance': [
    {
      down: ['Stock B crash'],
      voted: ['Stock A > Coordinator: VOTE-YES', 'Stock A = 100 locked'],
      resent: ['Coordinator > Stock B(lost): PREPARE'],
      aborted: ['ABORT', 'Stock A = 100 locked'],
      released: ['Stock A = 100 free'],
    },
  ],
  '3pc-split': [
    {
      cut: ISOLATED_B,
      precommitted: PRECOMMITTED,
      committed: ['Coordinator > Stock A Stock B(lost): COMMIT', 'Stock A = 97 free'],
      aborted: ['Stock B = 100 free [epoch prepared aborted', VIOLATED],
    },
    {
      cut: ISOLATED_B,
      precommitted: PRECOMMITTED,
      waits: ['Stock B > Coordinator(lost) Stock A(lost): STATE-REQ', ...BOTH_LOCKED],
      agreed: ['cut: none', 'Stock A = 97 free', 'Stock B = 103 free'],
    },
  ],
  '3pc-late-abort': [
    {
      cut: ISOLATED_B,
      precommitted: PRECOMMITTED,
      delayed: ['Coordinator > Stock A(pending) Stock B(lost): ABORT', 'Coordinator not executed'],
      committed: ['Stock A = 97 free [epoch prepared precommitted committed', VIOLATED],
    },
  ],
  cap: [
    {
      cut: ISOLATED_N3,
      majority: ['n1 success', 'n1 = 2 visitors'],
      write: ['n3 client: visit()', 'n3 not executed'],
      read: ['n3 client: count()', 'n3 not executed', 'n3 = 1 visitors'],
      healed: ['cut: none', ...all(3, '2 visitors')],
    },
    {
      cut: ISOLATED_N3,
      majority: ['n1 success', 'n1 > n2 n3(lost): Delta'],
      write: ['n3 client: visit()', 'n3 success'],
      read: ['n3 success: 2'],
      healed: ['cut: none', 'n3 > n1: Delta', ...all(3, '3 visitors')],
    },
  ],
  'lock-fencing': [
    { ...PAUSED_HOLDER, outcome: ['Storage = token - [b2 a1]', 'violated: no stale write'] },
    { ...PAUSED_HOLDER, outcome: ['Storage = token - [b2]', 'Client A LOCK_FENCED_OFF'] },
  ],
  'snowflake-clock': [
    {
      first: ['Database = [5020·1·0]'],
      back: ['clock -60 ms'],
      repeated: ['Insert(5020·1·0)'],
      duplicate: ['violated: ids are unique'],
    },
    {
      first: ['Database = [5020·1·28]'],
      back: ['clock -60 ms'],
      continued: ['Insert(5050·1·59)'],
      further: ['clock -1200 ms'],
      refused: ['ID_CLOCK_BEHIND'],
      resumed: ['Database = [5020·1·28 5050·1·58 5050·1·59 5050·1·60]'],
    },
  ],
}

/** The name of a protocol message in a text: in capitals, or in the camel case of Raft and Paxos. */
const MESSAGE =
  /\b(?!ZAB\b|CRDT\b|NTP\b)[A-Z]{3,}\b|\b(RequestVote|VoteGranted|AppendEntries|Prepare|Promise|Accepted|Accept|Chosen)\b/g

describe.each(SCENARIOS)('$name', (scenario) => {
  const { name, group } = scenario

  test('shows what its texts name, and any violation, by its last step', () => {
    const { scenes, endMicros } = runScenario(scenario, { seed: 1, actions: [] })
    const diagrams = scenes.map((scene, number) => {
      const { steps, playback } = scene
      const named = group === 'protocols' ? {} : NAMED[name][number]
      expect(Object.keys(named)).toEqual(steps.map((step) => step.name))
      for (const [place, step] of steps.entries()) {
        const earlier = diagramLines(scene, steps[place - 1]?.atMicros ?? -1).length
        const lines = [
          ...diagramLines(scene, step.atMicros).slice(earlier),
          ...stateLines(scene, step.atMicros),
        ]
        const missing = named[step.name].filter((part) => !lines.some((line) => line.includes(part)))
        expect(missing, `scene ${number}, step ${step.name} shows:\n${lines.join('\n')}\n`).toEqual([])
      }
      const lastMicros = steps.at(-1)?.atMicros ?? endMicros
      const { violation } = playback
      expect(stateLines(scene, lastMicros).at(-1)).toBe(
        violation ? `violated: ${violation.invariant}` : 'invariants hold',
      )
      return diagramLines(scene, lastMicros).join('\n')
    })

    const unseen = (text, diagram) => (text.match(MESSAGE) ?? []).filter((word) => !diagram.includes(word))
    for (const { scenarios } of Object.values(WORDS)) {
      const { about, summary = '', scenes: texts = [] } = scenarios[name]
      expect(unseen(`${about} ${summary}`, diagrams.join())).toEqual([])
      for (const [number, { steps }] of texts.entries())
        expect(unseen(Object.values(steps).join(' '), diagrams[number])).toEqual([])
    }
  })
})
