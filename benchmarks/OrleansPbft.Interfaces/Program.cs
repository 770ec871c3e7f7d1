// With "silo" as its first argument, this program is the measured silo. Otherwise it is the report, which starts one.
using System.CommandLine;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text.RegularExpressions;
using OrleansPbft.Benchmarks;
using OrleansPbft.Interfaces;

[assembly: SupportedOSPlatform("linux")]

if (args is ["silo", .. var settings])
    return Rig.RunSilo(settings);

using PosixSignalRegistration interrupt = Workspace.DisposeAllOn(PosixSignal.SIGINT),
    terminate = Workspace.DisposeAllOn(PosixSignal.SIGTERM);
var pattern = new Argument<string>("rows")
{
    Description = "A regular expression for the rows to measure, such as 'outbox|call, 64'.",
    DefaultValueFactory = _ => "",
};
var rounds = new Option<int>("--rounds") { Description = "The number of rounds.", DefaultValueFactory = _ => 3 };
var turn = new Option<double>("--seconds")
{
    Description = "The least duration of a turn.",
    DefaultValueFactory = _ => 0.5,
};
var largest = new Option<bool>("--largest-file")
{
    Description = "Instead of the rows, transfer a file of 256 MiB once through each interface.",
};
var command = new RootCommand("What each feature costs through .NET, HTTP, the console and TypeScript.")
{
    pattern,
    rounds,
    turn,
    largest,
};
command.SetAction(async parsed =>
{
    await using var rig = await Rig.StartAsync();
    if (parsed.GetValue(largest))
    {
        await FileWork.MeasureLargestAsync(rig);
        return;
    }

    var chosen = new Regex(parsed.GetRequiredValue(pattern));
    Work[] all =
    [
        .. CallWork.List(rig),
        .. DataWork.List(rig),
        .. BackgroundWork.List(rig),
        .. ToolWork.List(rig),
        .. SecretWork.List(rig),
        .. FileWork.List(rig),
        .. TableWork.List(rig),
        .. OwnerWork.List(rig),
    ];
    var report = new InterfaceReport(rig, parsed.GetValue(rounds), TimeSpan.FromSeconds(parsed.GetValue(turn)));
    await report.RunAsync(Array.FindAll(all, work => chosen.IsMatch(work.Title)));
});
return await command.Parse(args).InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = null });
