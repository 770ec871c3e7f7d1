using Harbour;
using Microsoft.Extensions.Configuration;

// "Harbour STEP SETTINGS" runs a step of the callers. Without a step, the program is the silo.
if (args is not [[not '-', ..] step, .. var settings])
    return HarbourSilo.Run(args);

await using var callers = await Callers.ConnectAsync(new ConfigurationBuilder().AddCommandLine(settings).Build());
try
{
    await (
        step switch
        {
            "seed" => Story.SeedAsync(callers),
            "hold" => Story.HoldAsync(callers),
            "queue" => Story.QueueAsync(callers),
            "fill-journal" => Story.FillJournalAsync(callers),
            "set-last-rate" => Story.SetLastRateAsync(callers),
            "ask-all" => callers.Office.AskAll(callers.Name),
            "load" => Load.RunAsync(callers),
            "verify-held" => Verification.RunAsync(callers, isWorkHeld: true),
            "verify" => Verification.RunAsync(callers, isWorkHeld: false),
            _ => throw new ArgumentException($"There is no step '{step}'."),
        }
    );
}
catch (UnexpectedValueException wrong)
{
    await Console.Error.WriteLineAsync(wrong.Message);
    return 1;
}

Console.WriteLine($"The step {step} has passed.");
return 0;
