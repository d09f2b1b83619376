// Types for the ways in which a program may write the value of an option. values.ts and units.ts parse them.

/** One of the given words, whose case does not matter. */
export type Choice<Word extends string> = Word | Uppercase<Word> | Capitalize<Word>
/** Some of these words: as an array, or separated by commas or spaces. */
export type Choices<Word extends string> = Choice<Word> | `${Choice<Word>}${',' | ';' | ' '}${string}` | readonly Word[]
/** An array, or a text with commas or spaces between the items. */
export type List = string | readonly string[]
export type Switch = boolean | Choice<'true' | 'false' | 'yes' | 'no' | 'on' | 'off' | '1' | '0'>
/** A whole number, also as text: `'8091'`, `'8_091'`. */
export type Integer = number | `${number}` | `${number}_${string}`
/** A number of bytes, or a text such as `'64MB'` or `'64Mi'`. */
export type Size = Integer | `${number}${'b' | 'B' | `${Choice<'k' | 'm' | 'g' | 't'>}${'' | 'i'}${'' | 'b' | 'B'}`}`
/** A number in the unit of the option, or a text such as `'30s'` or `'PT1M30S'`. */
export type Duration =
  Integer | `${number}${Choice<'ms' | 's' | 'm' | 'min' | 'h' | 'd'>}` | `${Choice<'p' | 'pt'>}${number}${string}`
