// Starts the pages: their settings, the clock, and what is shown.
import { render } from 'htm/preact'
import { html } from './parts/html.js'
import { loadSettings } from './server/settings.js'
import { Shell } from './shell.js'
import { keepFocus } from './state/focus.js'
import { watchRoute } from './state/route.js'
import { watchSettings } from './state/state.js'

watchSettings()
watchRoute()
keepFocus()
loadSettings()
render(html`<${Shell} />`, document.body)
