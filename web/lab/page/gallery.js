import { SCENARIOS } from '../../../build/sim/models/lab/index.js'
import { change, find, make, repeat } from './dom.js'
import { words } from './words.js'

const PROTOCOLS = SCENARIOS.filter(({ group }) => group === 'protocols')
const GROUPS = [...new Set(SCENARIOS.map(({ group }) => group))].filter((group) => group !== 'protocols')

/** Renders the tabs. `current` is undefined on the gallery's page. */
export function showNavigation(current) {
  repeat(
    find('#protocols'),
    PROTOCOLS,
    () => make('a'),
    (link, scenario) => {
      const attributes = { href: `#${scenario.name}`, 'aria-current': scenario === current && 'page' }
      change(link, attributes, words().scenarios[scenario.name].tab)
    },
  )
  change(find('#to-gallery'), { 'aria-current': current ? current.group !== 'protocols' && 'true' : 'page' })
}

export function showGallery() {
  const sections = GROUPS.map((name) => {
    const cards = SCENARIOS.filter(({ group }) => group === name).map(cardOf)
    return make('section', {}, make('h2', {}, words().groups[name]), make('div.cards', {}, ...cards))
  })
  find('#groups').replaceChildren(...sections)
}

function cardOf({ name }) {
  const { title, summary } = words().scenarios[name]
  return make('a', { href: `#${name}` }, make('h3', {}, title), make('p', {}, summary))
}
