using System.CommandLine;
using System.Globalization;
using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains load: calls a method once for each row of a CSV file.</summary>
internal static class LoadCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("load", "Call a method once for each row of a CSV file. Run it again to continue.");
        var grain = GrainsCommand.AddGrain(command, context);
        var method = command.AddArgument<string>(
            "method",
            "Its parameters, or the members of its one record, name the columns."
        );
        var file = command.AddArgument<FileInfo>("file", "The table, in UTF-8.");
        var key = command.AddRequired<string>("--key-column", "name", "The column with the grains' keys.");
        var ignored = command.AddOption<string[]>(
            "--ignore-column",
            "name",
            "A column that is not loaded. Can be repeated."
        );
        var decimals = command.AddOption<string?>("--decimal", "point|comma", "The sign before the decimals.");
        var dates = command.AddOption<string[]>(
            "--date-format",
            "pattern",
            "A form of dates, such as d/M/yyyy. Can be repeated."
        );
        var firstYear = command.AddOption<int?>(
            "--first-year",
            "year",
            "The earliest year that two digits can mean. With 1950, 49 is 2049."
        );
        var zone = command.AddOption<string?>(
            "--time-zone",
            "name",
            "The zone of times without an offset, such as UTC or Europe/Berlin."
        );
        var apostrophes = command.AddOption<string?>(
            "--apostrophes",
            "remove|keep",
            "What to do with a cell's leading apostrophe. Remove it from tables that pbft has written."
        );
        var nullWord = command.AddOption<string?>(
            "--null",
            "text",
            "What means null beside an empty cell, such as NULL."
        );
        var progress = command.AddOption<FileInfo?>(
            "--progress",
            "file",
            "The progress file. By default FILE.progress."
        );
        var resends = command.AddFlag(
            "--resend-in-doubt",
            "Also send rejected rows whose ids have expired. Check first that they have not run."
        );
        var isDryRun = command.AddFlag("--dry-run", "Only check the file.");
        decimals.AcceptOnlyFromAmong("point", "comma");
        apostrophes.AcceptOnlyFromAmong("remove", "keep");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            TableFormat format = new(parse.GetRequiredValue(key))
            {
                IgnoredColumns = parse.GetValue(ignored) ?? [],
                HasDecimalComma = parse.GetValue(decimals) is { } sign ? sign is "comma" : null,
                DateFormats = [.. (parse.GetValue(dates) ?? []).Distinct().Select(RequireWholeDate)],
                FirstYear = parse.GetValue(firstYear) is < 1000 or > 9900
                    ? throw new UsageException("--first-year must be a year of four digits, such as 1950.")
                    : parse.GetValue(firstYear),
                TimeZone = parse.GetValue(zone) is { } name ? FindZone(name) : null,
                RemovesApostrophes = parse.GetValue(apostrophes) is { } choice ? choice is "remove" : null,
                NullWord = parse.GetValue(nullWord),
            };
            TableLoad load = new(
                parse.GetRequiredValue(grain),
                parse.GetRequiredValue(method),
                $"{parse.GetRequiredValue(file)}",
                format
            )
            {
                ProgressPath = parse.GetValue(progress)?.ToString(),
                IsDryRun = parse.GetValue(isDryRun),
                ResendsInDoubt = parse.GetValue(resends),
            };
            if (!load.IsDryRun)
                context.Options.RequireEarlierKey(parse);
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var (known, cluster) = (await grains.DescribeAsync(cancelled), grains.Client.Cluster!);
            await context.OnAnsweredAsync();
            return CallCommand.Find(known, load.Grain, load.Method).IsReadOnly
                ? throw new UsageException($"{load.Grain}.{load.Method} is read-only, so it can load nothing.")
                : await load.RunAsync(grains, cluster.Id, cluster.Options.MaxRequestBytes, context.Io, cancelled);
        });
    }

    /// <summary>.NET takes what a pattern lacks from today's date, and reads <c>mm</c> as minutes.</summary>
    private static string RequireWholeDate(string pattern)
    {
        DateOnly sample = new(2001, 11, 23);
        try
        {
            if (
                pattern.Contains("yy", StringComparison.Ordinal)
                && DateOnly.ParseExact(
                    sample.ToString(pattern, CultureInfo.InvariantCulture),
                    pattern,
                    CultureInfo.InvariantCulture
                ) == sample
            )
                return pattern;
        }
        catch (FormatException) // the error below covers it
        { }

        throw new UsageException(
            "--date-format needs d for the day, M for the month and yyyy or yy for the year, in this letter case, as in d/M/yyyy or M/d/yyyy. Leave out the time."
        );
    }

    private static TimeZoneInfo FindZone(string name) =>
        TimeZoneInfo.TryFindSystemTimeZoneById(name, out var zone)
            ? zone
            : throw new UsageException(
                $"This machine knows no time zone '{name}'. Try UTC, or a name such as Europe/Berlin."
            );
}
