import { parseAddress } from '../../../dist/models/lab/index.js'
import { find, make } from './dom.js'
import { SPEEDS } from './time.js'
import { goTo, open, planAsJson, SCENES, showAll, step, tick, togglePlaying } from './visit.js'
import { setLanguage, translatePage } from './words.js'

const SEEDS = 1_000
/** Caps the time between frames, so that a hidden page resumes where it was. */
const FRAME_MS_MAX = 100

const calm = matchMedia('(prefers-reduced-motion: reduce)')
const speed = find('#speed')

find('#scenes').append(...SCENES.map(({ name }) => make('button', { type: 'button', 'data-scene': name })))
speed.append(...SPEEDS.map((value) => make('option', { value })))
speed.value = String(SPEEDS[1])

find('#scenes').addEventListener('click', ({ target }) => {
  const { scene } = target.dataset
  if (scene) open({ scene, actions: [], atMicros: 0 })
})
find('#seed').addEventListener('change', ({ target }) => {
  open({ seed: Math.floor(Math.abs(Number(target.value))), actions: [], atMicros: 0 })
})
find('#another').addEventListener('click', () => {
  open({ seed: Math.floor(Math.random() * SEEDS), actions: [], atMicros: 0 })
})
find('#start').addEventListener('click', () => goTo(0))
find('#back').addEventListener('click', () => step(-1, calm.matches))
find('#forward').addEventListener('click', () => step(1, calm.matches))
find('#play').addEventListener('click', () => togglePlaying())
find('#instant').addEventListener('input', ({ target }) => goTo(Number(target.value)))
find('#save').addEventListener('click', () => {
  const href = URL.createObjectURL(new Blob([planAsJson()], { type: 'application/json' }))
  make('a', { href, download: 'run.json' }).click()
  URL.revokeObjectURL(href)
})
for (const button of document.querySelectorAll('[data-language]')) {
  button.addEventListener('click', () => {
    setLanguage(button.dataset.language)
    translatePage()
    showAll()
  })
}

const KEYS = {
  ' ': () => togglePlaying(),
  ArrowLeft: () => step(-1, calm.matches),
  ArrowRight: () => step(1, calm.matches),
}
addEventListener('keydown', (event) => {
  // Form fields use all these keys themselves, and buttons use the space bar.
  const isTaken = event.target.closest(event.key === ' ' ? 'button, input, select' : 'input, select')
  if (isTaken || !(event.key in KEYS)) return
  KEYS[event.key]()
  event.preventDefault()
})
addEventListener('resize', showAll)
addEventListener('hashchange', () => open(parseAddress(location.hash.slice(1))))

let lastMs
function everyFrame(nowMs) {
  tick(Math.min(FRAME_MS_MAX, nowMs - (lastMs ?? nowMs)), Number(speed.value))
  lastMs = nowMs
  requestAnimationFrame(everyFrame)
}

translatePage()
const isFirstVisit = location.hash === ''
open(parseAddress(location.hash.slice(1)))
if (isFirstVisit && !calm.matches) togglePlaying(true)
requestAnimationFrame(everyFrame)
