import {
  formatAddress,
  planWith,
  play,
  raftScene,
  threePhaseScene,
  twoPhaseScene,
} from '../../../dist/models/lab/index.js'
import { showRun, showTime } from './controls.js'
import { messages, showMessages } from './messages.js'
import { setStage, showLinks, showMachines } from './stage.js'
import { showStory } from './story.js'
import { advanced, glided } from './time.js'
import { words } from './words.js'

export const SCENES = [raftScene, twoPhaseScene, threePhaseScene]
const FIRST = { scene: raftScene.name, seed: 1, actions: [], atMicros: 0 }

/** The playback position and the user's actions. */
let address
let scene
let plan
let playback
let isPlaying = false
/** The target instant while a step is being animated. */
let goal
/** The frame shown by the cards and the event log, which change less often than messages move. */
let shown = {}

/** Opens a run. Omitted fields keep their values, and an invalid address opens the default run. */
export function open(next) {
  const before = scene
  const wanted = { ...FIRST, ...address, ...next }
  const found = SCENES.find(({ name }) => name === wanted.scene)
  address = found ? wanted : FIRST
  scene = found ?? raftScene
  plan = planWith(scene, address.seed, address.actions)
  playback = play(scene, plan)
  goal = undefined
  if (scene !== before) setStage(kind(), plan.nodes, applyAction, messages)
  showAll()
}

/** Applies a user action at the current instant, and discards later actions. */
function applyAction(action, nodes) {
  const atMicros = Math.floor(address.atMicros) + 1
  const actions = address.actions.filter((earlier) => earlier.atMicros < atMicros)
  isPlaying = true
  open({ atMicros: atMicros + 1, actions: [...actions, { action, atMicros, nodes }] })
}

export function goTo(atMicros) {
  address = { ...address, atMicros }
  isPlaying = false
  goal = undefined
  show()
}

/** Moves by a number of events. A step forward is animated unless the user prefers reduced motion. */
export function step(by, isCalm) {
  const frame = playback.frame(Math.max(0, playback.frameAt(address.atMicros) + by))
  if (!frame) return
  if (by < 0 || isCalm) return goTo(frame.atMicros)
  isPlaying = false
  goal = frame.atMicros
}

export function togglePlaying(next = !isPlaying) {
  isPlaying = next
  goal = undefined
  show()
}

/** Advances playback by `passedMs` of real time at `speed`. */
export function tick(passedMs, speed) {
  if (goal !== undefined) {
    const atMicros = glided(address.atMicros, goal, passedMs)
    if (atMicros >= goal) return goTo(goal)
    address = { ...address, atMicros }
  } else if (isPlaying) {
    const atMicros = advanced(playback, address.atMicros, passedMs, speed)
    if (atMicros === undefined) return togglePlaying(false)
    address = { ...address, atMicros }
  } else return
  show()
}

/** Redraws after a change of language or page size. */
export function showAll() {
  shown = {}
  showRun({ address, scene, plan })
  show()
}

/** The run as a file for `npm run sim -- --replay`. */
export function planAsJson() {
  return `${JSON.stringify(plan, undefined, 2)}\n`
}

function show() {
  const { atMicros } = address
  const number = playback.frameAt(atMicros)
  const frame = playback.frame(number)
  if (frame !== shown.frame) {
    shown = { frame }
    const names = words().machine[kind()]
    showMachines(frame, kind(), names, scene.asks(frame.nodes))
    showLinks(names, cutsAt(atMicros / 1000))
    showStory(playback, number, names, goTo)
  }
  showMessages(frame, atMicros)
  showTime({ atMicros, isPlaying, violation: playback.violation })
  if (isPlaying || goal !== undefined) return
  history.replaceState(null, '', `#${formatAddress({ ...address, atMicros: Math.floor(atMicros) })}`)
}

function kind() {
  return scene === raftScene ? 'raft' : 'commit'
}

function cutsAt(ms) {
  const cuts = plan.faults.filter(({ kind, others }) => kind === 'partition' && others)
  return cuts
    .filter(({ atMs, forMs }) => atMs <= ms && ms < atMs + forMs)
    .map(({ nodes, others }) => [nodes[0], others[0]])
}
