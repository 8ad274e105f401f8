import { adoption } from './adopt.ts'

adoption('postgres')
adoption('mariadb')
