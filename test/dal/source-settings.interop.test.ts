import { sourceSettings } from './source-settings.ts'

sourceSettings('postgres')
sourceSettings('mariadb')
