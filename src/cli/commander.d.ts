// These types infer the arguments and options of an action from the declaration of its command.
declare module 'commander' {
  export {
    Command,
    CommanderError,
    type CommandUnknownOpts,
    InvalidArgumentError,
    Option,
    type OptionValues,
  } from '@commander-js/extra-typings';
}
