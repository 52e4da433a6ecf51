using Pinyon.Cli;
using Pinyon.Cli.Output;

return (int)await PinyonCommand.RunAsync(args, new CommandEnvironment { Terminal = Terminal.FromProcess() });
