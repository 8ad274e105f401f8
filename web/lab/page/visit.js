import { formatAddress, parseAddress, runScenario, SCENARIOS } from '../../../build/sim/models/lab/index.js'
import { showRun, showTime } from './controls.js'
import { find } from './dom.js'
import { showGallery, showNavigation } from './gallery.js'
import { showManualLinks } from './manual.js'
import { Panel } from './panel.js'
import { advanced, eventAfter, eventBefore, glided } from './time.js'
import { words } from './words.js'

const GALLERY = 'gallery'
/** Playback waits at each step for as long as this many simulated ms take, so that its caption can be read. */
const READING_MS = 24

/** The playback position and the user's actions. */
let address
/** Undefined while the gallery is shown. */
let scenario
let run
let panels = []
let isPlaying = false
/** The target instant while a step is being animated. */
let goal
/** Real time for which playback still waits at a step, in ms. */
let waitMs = 0

/** Opens the page's URL. A name alone starts to play, unless the user prefers reduced motion. */
export function openHash(isCalm) {
  const hash = location.hash.slice(1) || SCENARIOS[0].name
  const next = parseAddress(hash)
  isPlaying = !isCalm && !hash.includes('/')
  if (next && open(next)) return
  scenario = undefined
  isPlaying = false
  goal = undefined
  find('#unknown').hidden = hash === GALLERY
  showAll()
}

export function openSeed(seed) {
  changeRun({ seed, actions: [], atMicros: 0 })
}

/** Opens another run of the scenario. The URL gets it at once, even during playback. */
function changeRun(changes) {
  open({ ...address, ...changes })
  writeUrl()
}

/** Returns false if the address names no scenario, or an action that it cannot take. */
function open(next) {
  const found = SCENARIOS.find(({ name }) => name === next.scenario)
  const opened = found && runScenario(found, next)
  if (!opened) return false
  if (found !== scenario) {
    panels = opened.scenes.map(
      (sceneRun, scene) =>
        new Panel(sceneRun, {
          act: (action, nodes) => applyAction(action, nodes, scene),
          returnToScript: () => returnToScript(scene),
          goTo,
        }),
    )
    find('#scenes').replaceChildren(...panels.map(({ element }) => element))
    scrollTo(0, 0)
  }
  address = { ...next, atMicros: within(opened, next.atMicros) }
  scenario = found
  run = opened
  waitMs = 0
  goal = undefined
  showAll()
  return true
}

/** Applies a user action at the current instant, and discards later actions. */
function applyAction(action, nodes, scene) {
  const atMicros = Math.floor(address.atMicros) + 1
  const actions = address.actions.filter((earlier) => earlier.atMicros < atMicros)
  isPlaying = true
  changeRun({ atMicros: atMicros + 1, actions: [...actions, { action, atMicros, nodes, scene }] })
}

/** Discards the user's actions in a scene, and pauses just before the first of them. */
function returnToScript(number) {
  isPlaying = false
  changeRun({
    atMicros: run.scenes[number].firstActionMicros - 1,
    actions: address.actions.filter(({ scene = 0 }) => scene !== number),
  })
}

export function goTo(atMicros) {
  address = { ...address, atMicros: within(run, atMicros) }
  isPlaying = false
  goal = undefined
  show()
}

/** Moves one event forward or back. A step forward is animated unless the user prefers reduced motion. */
export function step(by, isCalm) {
  const atMicros = (by < 0 ? eventBefore : eventAfter)(run, address.atMicros)
  if (by < 0 || isCalm) return goTo(atMicros)
  isPlaying = false
  goal = atMicros
}

/** Goes to the next explained moment of any scene. */
export function nextStep() {
  const atMicros = nextStepMicros()
  if (atMicros !== undefined) goTo(atMicros)
}

export function togglePlaying(next = !isPlaying) {
  if (next && address.atMicros >= run.endMicros) address = { ...address, atMicros: run.startMicros }
  isPlaying = next
  waitMs = 0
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
    waitMs -= passedMs
    if (waitMs > 0) return
    const stepMicros = nextStepMicros() ?? Number.POSITIVE_INFINITY
    const atMicros = Math.min(stepMicros, advanced(run, address.atMicros, passedMs, speed))
    if (atMicros === stepMicros) waitMs = (READING_MS / speed) * 1000
    if (atMicros >= run.endMicros) return goTo(run.endMicros)
    address = { ...address, atMicros }
  } else return
  show()
}

/** Redraws after a change of the run, the language or the page size. */
export function showAll() {
  showNavigation(scenario)
  showManualLinks(scenario)
  find('#gallery').hidden = scenario !== undefined
  find('#run').hidden = scenario === undefined
  if (!scenario) return showGallery()
  showRun(address, scenario, run)
  const texts = words().scenarios[scenario.name].scenes ?? []
  for (const [scene, panel] of panels.entries()) panel.setRun(run.scenes[scene], texts[scene])
  show()
}

function show() {
  const { atMicros } = address
  const isMoving = isPlaying || goal !== undefined
  for (const panel of panels) panel.show(atMicros, isPlaying)
  showTime(atMicros, isPlaying, nextStepMicros() !== undefined)
  // Browsers limit the rate of changes to the history, so the URL does not follow a moving position.
  if (!isMoving) writeUrl()
}

function writeUrl() {
  history.replaceState(null, '', `#${formatAddress({ ...address, atMicros: Math.floor(address.atMicros) })}`)
}

function nextStepMicros() {
  const times = run.scenes.flatMap(({ steps }) => steps.map(({ atMicros }) => atMicros))
  return times.filter((atMicros) => atMicros > address.atMicros).sort((a, b) => a - b)[0]
}

function within({ startMicros, endMicros }, atMicros) {
  return Math.min(endMicros, Math.max(startMicros, atMicros))
}
