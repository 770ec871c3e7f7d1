using OrleansPbft.Fuzzing;

Coverage.Allocate();
switch (args)
{
    case ["instrument", .. var assemblies]:
        Array.ForEach(assemblies, Coverage.Instrument);
        return 0;
    case ["seed", var target, var folder]:
        HarnessOf(target).WriteSeeds(folder);
        return 0;
    case ["fuzz", var target]:
        HarnessOf(target).Fuzz();
        return 0;
    case ["replay", var target, var path]:
        HarnessOf(target).Replay(path);
        return 0;
    default:
        Console.Error.WriteLine("Run eng/fuzz. To debug an input that it has found, run this with: replay TARGET FILE");
        return 2;
}

static Harness HarnessOf(string target) =>
    new(
        target switch
        {
            "messages" => new MessageTarget(),
            "journal" => new JournalTarget(),
            "backup" => new BackupTarget(),
            "receipts" => new ReceiptTarget(),
            "grains" => new GrainTarget(),
            "values" => new ValueTarget(),
            "tokens" => new TokenTarget(),
            _ => throw new ArgumentException($"There is no target {target}.", nameof(target)),
        }
    );
