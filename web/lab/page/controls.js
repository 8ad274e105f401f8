import { change, find, make } from './dom.js'
import { words } from './words.js'

/** Renders the controls that do not change during playback. */
export function showRun({ address, scene, plan }) {
  find('#seed').value = String(address.seed)
  change(find('#about'), {}, words().abouts[scene.name])
  for (const button of find('#scenes').children) {
    const { scene: name } = button.dataset
    change(button, { 'aria-pressed': String(name === scene.name) }, words().scenes[name])
  }
  for (const option of find('#speed').options) change(option, {}, words().speeds[option.value])
  change(find('#instant'), { max: scene.model.chaosMs * 1000 })
  const faults = plan.faults.filter(({ kind }) => kind !== 'slow-disk')
  find('#actions').replaceChildren(...faults.map(({ atMs }) => make('option', { value: atMs * 1000 })))
  change(find('#command'), {}, `npm run sim -- --protocol ${scene.name} --replay run.json`)
  showLegend(scene.name === 'raft' ? ['volatile', 'durable', 'committed'] : ['volatile', 'durable'])
}

export function showTime({ atMicros, isPlaying, violation }) {
  change(find('#play'), { 'aria-pressed': String(isPlaying) }, words()[isPlaying ? 'pause' : 'play'])
  // Screen readers cannot keep up with a playing run.
  change(find('#now'), { 'aria-live': isPlaying ? 'off' : 'polite' })
  change(find('#clock'), {}, words().clock((atMicros / 1000).toFixed(1)))
  find('#instant').value = String(atMicros)
  const text = violation ? words().violated(violation.invariant) : words().holds
  change(find('#invariants'), { 'data-holds': !violation }, text)
}

function showLegend(kinds) {
  const items = kinds.flatMap((kind) => {
    const isDurable = kind !== 'volatile'
    const mark = make('span.mark', { 'data-durable': isDurable, 'data-committed': kind === 'committed' })
    return [make('dt', {}, mark), make('dd', {}, words().entries[kind])]
  })
  find('#legend').replaceChildren(...items)
}
