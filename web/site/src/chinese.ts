// The theme's own texts in Chinese.
import type { DefaultTheme } from 'vitepress'

export const CHINESE_THEME: DefaultTheme.Config = {
  outline: { level: [2, 3], label: '本页目录' },
  docFooter: { prev: '上一页', next: '下一页' },
  darkModeSwitchLabel: '外观',
  darkModeSwitchTitle: '切换到深色模式',
  lightModeSwitchTitle: '切换到浅色模式',
  langMenuLabel: '切换语言',
  returnToTopLabel: '回到顶部',
  sidebarMenuLabel: '目录',
  skipToContentLabel: '跳到正文',
  notFound: {
    title: '页面不存在',
    quote: '页面可能已经移动，请尝试搜索。',
    linkText: '返回首页',
    linkLabel: '返回首页',
  },
}

export const CHINESE_SEARCH: DefaultTheme.LocalSearchOptions = {
  translations: {
    button: { buttonText: '搜索', buttonAriaLabel: '搜索' },
    modal: {
      displayDetails: '显示摘要',
      resetButtonTitle: '清空',
      backButtonTitle: '关闭搜索',
      noResultsText: '没有找到',
      footer: { selectText: '打开', navigateText: '切换', closeText: '关闭' },
    },
  },
}
