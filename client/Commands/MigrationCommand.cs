namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains migration: shows how far the grains of a type are migrated, and which have failed.</summary>
/// <remarks>Operators query their own silo, because the class may allow nobody to read its keys.</remarks>
internal static class MigrationCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("migration", "Show how far a grain type is migrated, and why grains have failed.");
        var grain = GrainsCommand.AddGrain(command, context);
        var after = command.AddOption<string?>("--after", "key", "List the failed grains after this key.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (type, key) = (parse.GetRequiredValue(grain), parse.GetValue(after));
            if (context.Options.CircleOf(parse) is null && member.NamesSilo(parse))
            {
                var query = key is null ? "" : $"?after={Uri.EscapeDataString(key)}";
                var path = $"/v1/grains/{Uri.EscapeDataString(type)}/migration{query}";
                var json = GrainClient.Json.GetTypeInfo<MigrationStatus>();
                return Show(await SiloHttp.GetAsync(member.SiloOf(parse), path, json, cancelled));
            }

            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            return Show(await grains.ReadAsync<MigrationStatus>(GrainCall.GetMigrationStatus(type, key), cancelled));
        });
    }

    internal static CommandOutput Show(MigrationStatus status)
    {
        List<string> lines =
        [
            status switch
            {
                { IsScanning: true } => "The scan is under way.",
                { Failed: > 0 } => "The scan has ended, but grains have failed.",
                { Version: > 0 } => "All grains are migrated.",
                _ => "This type has no migration, and nothing to purge.",
            },
            $"  version {status.Version}, {status.Scanned:N0} scanned, {status.Failed:N0} failed",
            .. status.Failures.Select(Describe),
        ];
        if (status.Next is not null)
            lines.Add($"  There are more: {ShellWord.OfCursor(status.Next)}");
        if (status.Failed > 0)
            lines.Add("The replicas try failed grains again, at least once an hour. See 'pbft docs migrations'.");
        return CommandOutput.Done(lines, status);
    }

    private static string Describe(FailedMigration failure) =>
        $"{failure.Key}  {(failure.Migration == 0 ? "purge" : $"migration {failure.Migration}")}: "
        + (failure.Error ?? "This key may not read why. A member's operator can.");
}
