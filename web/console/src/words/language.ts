import { navigate, parameter, urlWith } from '../route.ts'
import { store, stored } from '../state.ts'
import { ENGLISH, type Words } from './en.ts'
import { CHINESE } from './zh.ts'

export type Language = 'en' | 'zh-CN'

export let language: Language = (parameter('lang') ?? stored('language') ?? navigator.language).startsWith(
  'zh',
)
  ? 'zh-CN'
  : 'en'

/** The texts of the current language. */
export let t: Words = language === 'en' ? ENGLISH : CHINESE

export function setLanguage(next: Language): void {
  language = next
  t = language === 'en' ? ENGLISH : CHINESE
  store('language', next)
  // A reload must not return to the language of a link.
  navigate(urlWith({ lang: undefined }), 'replaceState')
}
