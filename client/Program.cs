using OrleansPbft.Admin;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Clusters;

StandardStreams.UseUnicode();
if (OperatingSystem.IsWindows())
    WindowsTerminal.EnableEscapeSequences();
return args is [SiloSupervisor.Argument, var folder, _, ..]
    ? await SiloSupervisor.RunAsync(new(folder), args[2..])
    : await ConsoleProgram.RunAsync(args, ConsoleIo.System);
