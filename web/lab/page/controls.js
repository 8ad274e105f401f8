import { CARDS } from './cards.js'
import { change, changeMarked, find, make } from './dom.js'
import { words } from './words.js'

/** Renders the controls that do not change during playback. */
export function showRun({ seed }, { name, group }, { scenes, startMicros, endMicros }) {
  const isGuided = group !== 'protocols'
  const { title, about } = words().scenarios[name]
  change(find('#scenario-title'), {}, title)
  changeMarked(find('#about'), about)
  change(find('#scenes'), { 'data-scenes': scenes.length })
  find('#seed').value = String(seed)
  find('#seeds').hidden = isGuided
  find('#next-step').hidden = !isGuided
  for (const option of find('#speed').options) change(option, {}, words().speeds[option.value])
  change(find('#instant'), { min: startMicros, max: endMicros })
  const faults = scenes.flatMap(({ plan }) => plan.faults).filter(({ kind }) => kind !== 'slow-disk')
  find('#actions').replaceChildren(...faults.map(({ atMs }) => make('option', { value: atMs * 1000 })))
  find('#ring-about').hidden = !scenes.some(({ scene }) => CARDS[scene.kind].hasRing)
  showLegend([...new Set(scenes.flatMap(({ scene }) => CARDS[scene.kind].legend))])
}

export function showTime(atMicros, isPlaying, hasNextStep) {
  change(find('#play'), { 'aria-pressed': String(isPlaying) }, words()[isPlaying ? 'pause' : 'play'])
  change(find('#next-step'), { 'aria-disabled': !hasNextStep })
  change(find('#clock'), {}, words().clock((atMicros / 1000).toFixed(1)))
  find('#instant').value = String(atMicros)
}

function showLegend(kinds) {
  const items = kinds.map((kind) =>
    make(
      'div',
      {},
      make('dt', {}, make('span.mark', { 'data-cell': kind })),
      make('dd', {}, words().entries[kind]),
    ),
  )
  find('#log-about').hidden = !kinds.includes('committed')
  find('#legend').replaceChildren(...items)
}
