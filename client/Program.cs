using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Clusters;

if (args is [not SiloSupervisor.Argument, ..] && args.Contains("--config"))
    ConsoleProgram.PrepareTls(); // first, because it takes longer than all else before the connection
StandardStreams.UseUnicode();
if (OperatingSystem.IsWindows())
    WindowsTerminal.EnableEscapeSequences();
return args is [SiloSupervisor.Argument, var folder, _, ..]
    ? await SiloSupervisor.RunAsync(new(folder), args[2..])
    : await ConsoleProgram.RunAsync(args, ConsoleIo.System);
