using System.CommandLine;
using System.Text.RegularExpressions;
using OrleansPbft.Attacks;

// The benchmark starts this program again for each silo, and for the honest callers.
if (args is [nameof(ProbedSilo), .. var siloArguments])
    return ProbedSilo.Run(siloArguments);
if (args is [nameof(HonestCallers), var clusterFolder, var count])
    return await HonestCallers.RunAsync(clusterFolder, int.Parse(count));

var pattern = new Argument<string>("pattern")
{
    Description = "A regular expression that chooses attacks by name.",
    DefaultValueFactory = _ => ".",
};
var list = new Option<bool>("--list") { Description = "Print the names of the attacks, and run nothing." };
var folder = new Option<string>("--folder")
{
    Description =
        "Keep the filled federation in this folder, or use the federation that an earlier run of the same build has left there.",
};
var seconds = new Option<int>("--seconds")
{
    Description = "How long each attack is measured at least.",
    DefaultValueFactory = _ => 5,
};
var callers = new Option<int>("--callers")
{
    Description = "The number of honest callers, which share one key and never pause.",
    DefaultValueFactory = _ => 64,
};
var port = new Option<int>("--port")
{
    Description = "The first of 8 ports on loopback, for a new federation.",
    DefaultValueFactory = _ => 23400,
};
var repeat = new Option<int>("--repeat") { Description = "How often each attack runs.", DefaultValueFactory = _ => 1 };
var large = new Option<bool>("--large-batches") { Description = "Use the options for distant members." };
var command = new RootCommand(
    "Measures what one faulty replica, client or stranger costs the honest callers of a federation."
)
{
    pattern,
    list,
    folder,
    seconds,
    callers,
    port,
    large,
    repeat,
};
command.SetAction(async parsed =>
{
    Attack[] attacks = [.. Attack.All.Where(attack => Regex.IsMatch(attack.Name, parsed.GetRequiredValue(pattern)))];
    if (attacks.Length == 0)
    {
        await Console.Error.WriteLineAsync("No attack has such a name. Use --list without a pattern to see the names.");
        return 2;
    }

    if (parsed.GetValue(list))
    {
        Console.WriteLine(string.Join('\n', attacks.Select(static attack => attack.Name)));
        return 0;
    }

    await using var federation = new AttackedFederation(
        parsed.GetValue(folder),
        parsed.GetValue(port),
        parsed.GetValue(large)
    );
    await federation.StartAsync();
    using var honest = new ChildProcess(
        Path.Combine(federation.Root, "callers.log"),
        nameof(HonestCallers),
        federation.Folder,
        $"{parsed.GetValue(callers)}"
    );
    var benchmark = new AttackBenchmark(federation, honest, TimeSpan.FromSeconds(parsed.GetValue(seconds)));
    Attack[] runs = [.. attacks.SelectMany(attack => Enumerable.Repeat(attack, parsed.GetValue(repeat)))];
    return await benchmark.RunAsync(runs) ? 0 : 1;
});
return await command.Parse(args).InvokeAsync();
