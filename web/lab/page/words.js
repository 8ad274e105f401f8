import { WORDS } from './dictionary.js'
import { change } from './dom.js'

const KEPT = 'fenbu-lab-language'

/** `?lang=zh-CN` lets a document link to the lab in its own language. */
const LINKED = new URLSearchParams(location.search).get('lang')

let language = known(LINKED) ?? kept() ?? (navigator.language.startsWith('zh') ? 'zh-CN' : 'en')

export function words() {
  return WORDS[language]
}

export function setLanguage(next) {
  language = next
  // A reload must not return to the language of the link.
  history.replaceState(null, '', `${location.pathname}${location.hash}`)
  try {
    localStorage.setItem(KEPT, next)
  } catch {
    // Without storage the choice lasts as long as the page.
  }
}

/** Translates the static page. `data-name` gives icon buttons their accessible names. */
export function translatePage() {
  document.documentElement.lang = language
  document.title = `${words().title} · fenbu`
  for (const node of document.querySelectorAll('[data-word]')) change(node, {}, words()[node.dataset.word])
  for (const node of document.querySelectorAll('[data-name]')) {
    const name = words()[node.dataset.name]
    change(node, { 'aria-label': name, title: name })
  }
  for (const node of document.querySelectorAll('[data-language]'))
    change(node, { 'aria-pressed': String(node.dataset.language === language) })
}

function kept() {
  try {
    return known(localStorage.getItem(KEPT))
  } catch {
    return undefined
  }
}

function known(name) {
  return Object.hasOwn(WORDS, name) ? name : undefined
}
