import { steadyPlan } from '../plans.ts'
import type { Condition } from '../scene.ts'
import { Script } from '../script.ts'
import { client, happens, hears, sends } from '../steps.ts'
import {
  allCommit,
  type LogProtocol,
  type LogScene,
  leads,
  logScene,
  SCRIPT_MS,
  stores,
} from './log-scenes.ts'
import type { LogView } from './log-view.ts'
import { MULTI_PAXOS } from './multi-paxos.ts'
import { paperRaft } from './raft.ts'
import { ZAB } from './zab.ts'

/** The survivor that is behind has the higher id, which would win a tie under ZAB. */
const [AHEAD, BEHIND, LEADER] = [0, 1, 2] as const
const CRASH_MS = 30
const WRITE_MS = 600
const RESTART_MS = 650

/** One crash under Raft, ZAB and Multi-Paxos. With these seeds n3 leads, and n2 is the first to time out. */
export const leaderCrashScenes: readonly LogScene[] = [
  leaderCrash(paperRaft(3), 882, AHEAD, {
    refused: hears(AHEAD, 'RequestVote', BEHIND),
    elected: leads(AHEAD),
  }),
  leaderCrash(ZAB, 1, AHEAD, { synchronized: sends('DIFF'), elected: leads(AHEAD) }),
  leaderCrash(MULTI_PAXOS, 12, BEHIND, { reported: sends('Promise', AHEAD), elected: leads(BEHIND) }),
]

/** The leader gets `a` to one follower and `b` to none, and crashes. It returns after its successor has committed `c`. */
function leaderCrash(
  protocol: LogProtocol,
  seed: number,
  successor: number,
  election: Record<string, Condition<LogView>>,
): LogScene {
  const scene: LogScene = logScene(protocol, () => {
    const { plan } = new Script(scene, steadyPlan(protocol, seed), SCRIPT_MS)
      .cut([LEADER], [BEHIND])
      .ask(LEADER)
      .until(stores('a', AHEAD))
      .cut([LEADER], [AHEAD])
      .wait(CRASH_MS / 2)
      .ask(LEADER)
    // The links must be whole at the crash, so that the survivors see their connections close.
    return new Script(scene, plan, SCRIPT_MS + CRASH_MS)
      .heal()
      .crash(LEADER)
      .wait(WRITE_MS)
      .ask(successor)
      .wait(RESTART_MS - WRITE_MS)
      .start(LEADER).plan
  })
  return {
    ...scene,
    steps: {
      committed: client('answered', 0),
      crashed: happens('died'),
      ...election,
      continued: client('answered', 2),
      caughtUp: (frame) => frame.nodes[LEADER]!.role !== 'down' && allCommit('ac')(frame),
    },
  }
}
