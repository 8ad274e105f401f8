/** The sections of the concept pages that explain the scenarios, each with its heading in both languages. */
const SECTIONS = [
  { scenarios: /paxos|^chosen-value$/, page: 'consensus', en: 'Paxos', 'zh-CN': 'Paxos' },
  { scenarios: /^zab/, page: 'consensus', en: 'ZAB', 'zh-CN': 'ZAB' },
  { scenarios: /^raft|^leader-crash$/, page: 'consensus', en: 'Raft', 'zh-CN': 'Raft' },
  { scenarios: /^2pc/, page: 'atomic-commit', en: 'Two-phase commit', 'zh-CN': '两阶段提交' },
  { scenarios: /^3pc/, page: 'atomic-commit', en: 'Three-phase commit', 'zh-CN': '三阶段提交' },
  { scenarios: /^cap$/, page: 'cap', en: 'CAP and BASE', 'zh-CN': 'CAP 与 BASE' },
  { scenarios: /^lock/, page: 'locks', en: 'Distributed locks', 'zh-CN': '分布式锁' },
  { scenarios: /^snowflake/, page: 'ids', en: 'The clock that goes back', 'zh-CN': '时钟回拨' },
]

/**
 * Returns the section that explains a scenario.
 *
 * @param {string} name
 * @param {'en' | 'zh-CN'} language
 */
export function conceptOf(name, language) {
  const section = SECTIONS.find(({ scenarios }) => scenarios.test(name))
  if (!section) throw new Error(`no concept page explains the scenario ${name}`)

  const heading = section[language]
  return {
    path: conceptPath(section.page, language),
    heading,
    anchor: heading.toLowerCase().replaceAll(' ', '-'),
  }
}

/**
 * Returns the path of a concept page in the manual, without an extension.
 *
 * @param {string} page
 * @param {'en' | 'zh-CN'} language
 */
export function conceptPath(page, language) {
  return language === 'en' ? `concepts/${page}` : `${language}/concepts/${page}`
}
