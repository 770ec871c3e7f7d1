using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains load: calls a method once for each row of a table.</summary>
internal static class LoadCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("load", "Call a method once for each row of a table. Run it again to continue.");
        var grain = GrainsCommand.AddGrain(command, context);
        var method = command.AddArgument<string>(
            "method",
            "Its parameters, or the members of its one record, name the columns."
        );
        var file = command.AddArgument<FileInfo>("file", "CSV in UTF-8, or an .xlsx workbook.");
        var key = command.AddRequired<string>("--key-column", "name", "The column with the grains' keys.");
        var ignored = command.AddOption<string[]>(
            "--ignore-column",
            "name",
            "A column that is not loaded. Can be repeated."
        );
        var batch = command.AddOption<int?>("--batch", "rows", "Pass up to this many rows to the method's list.");
        var sheet = command.AddOption<string?>("--sheet", "name", "The workbook's sheet.");
        var loadsHidden = AddChoice("--hidden-rows", "load", "skip", "What to do with a sheet's hidden rows.");
        var skipped = command.AddOption<long[]>("--skip-line", "number", "A line that is no row. Can be repeated.");
        var keeps = command.AddFlag("--keep-suspect", "Load what looks like damage or a total.");
        var hasPoint = AddChoice("--decimal", "point", "comma", "The sign before the decimals.");
        var currencies = command.AddOption<string[]>("--currency", "sign", "A sign beside amounts. Can be repeated.");
        var isFraction = AddChoice("--percent", "fraction", "number", "Whether 12% is 0.12 or 12.");
        var booleans = command.AddOption<string?>("--booleans", "true/false", "The words for both.");
        var isHex = AddChoice("--bytes", "hex", "base64", "How bytes are written.");
        var escapes = command.AddOption<Escapes?>(
            "--escapes",
            "quotes|backslashes|none",
            "How a cell contains a separator."
        );
        var hasQuotedNulls = AddChoice("--quoted-null", "null", "text", "What \"\" and \"NULL\" are.");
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
            "The zone of times without an offset, such as UTC or Europe/Berlin, or keep."
        );
        var removesApostrophes = AddChoice(
            "--apostrophes",
            "remove",
            "keep",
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
        var isRecovered = command.AddFlag(
            "--recovered",
            "Continue in a recovered cluster that knows no call of the load."
        );
        var sealFor = command.AddSealFor();
        return context.WithAction(command, async (parse, cancelled) =>
        {
            TableFormat format = new(parse.GetRequiredValue(key))
            {
                IgnoredColumns = parse.GetValue(ignored) ?? [],
                HasDecimalComma = !hasPoint(parse),
                Batch = parse.GetValue(batch) is < 1
                    ? throw new UsageException("--batch needs at least 1 row.")
                    : parse.GetValue(batch),
                Sheet = parse.GetValue(sheet),
                LoadsHiddenRows = loadsHidden(parse),
                SkippedLines = [.. (parse.GetValue(skipped) ?? []).Distinct()],
                KeepsSuspect = parse.GetValue(keeps),
                Currencies = parse.GetValue(currencies) ?? [],
                IsPercentFraction = isFraction(parse),
                Booleans = parse.GetValue(booleans) is { } words ? SplitBooleans(words) : null,
                IsHex = isHex(parse),
                Escapes = parse.GetValue(escapes),
                HasQuotedNulls = hasQuotedNulls(parse),
                DateFormats = [.. (parse.GetValue(dates) ?? []).Distinct().Select(RequireWholeDate)],
                FirstYear = parse.GetValue(firstYear) is < 1000 or > 9900
                    ? throw new UsageException("--first-year must be a year of four digits, such as 1950.")
                    : parse.GetValue(firstYear),
                TimeZone = parse.GetValue(zone),
                RemovesApostrophes = removesApostrophes(parse),
                NullWord = parse.GetValue(nullWord),
            };
            if (format.TimeZone is not (null or TableFormat.KeepZone))
                _ = TimeParser.FindZone(format.TimeZone);
            TableLoad load = new(
                parse.GetRequiredValue(grain),
                parse.GetRequiredValue(method),
                $"{parse.GetRequiredValue(file)}",
                format
            )
            {
                ProgressPath = parse.GetValue(progress)?.ToString(),
                IsDryRun = parse.GetValue(isDryRun),
                IsRecovered = parse.GetValue(isRecovered),
                ResendsInDoubt = parse.GetValue(resends),
            };
            if (!load.IsDryRun)
                context.Options.RequireEarlierKey(parse);
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var known = await grains.DescribeAsync(cancelled);
            var maxBytes = grains.Client is CircleHostClient host
                ? host.Identity.MaxRequestBytes
                : grains.Client.Cluster!.Options.MaxRequestBytes;
            await context.OnAnsweredAsync();
            var called = CallCommand.Find(grains.Client, known, load.Grain, load.Method);
            if (called.IsReadOnly)
                throw new UsageException($"{load.Grain}.{load.Method} is read-only, so it can load nothing.");
            if (called.TakesSealed && sealFor(parse) is [])
                throw new UsageException(
                    $"{load.Grain}.{load.Method} takes sealed values. Name their readers, as in --seal-for bank,shop."
                );
            var client = await SealingClient.ForAsync(grains.Client, load.Grain, called, sealFor(parse), cancelled);
            // Padding and Base64 make a sealed value up to half as long again.
            maxBytes -= called.TakesSealed ? maxBytes / 3 : 0;
            return await load.RunAsync(new(client), grains.Client.StateId!.Value, maxBytes, context.Io, cancelled);
        });

        // The function returns true for the first word, and null if the option is not given.
        Func<ParseResult, bool?> AddChoice(string name, string first, string second, string description)
        {
            var option = command.AddOption<string?>(name, $"{first}|{second}", description);
            option.AcceptOnlyFromAmong(first, second);
            return parse => parse.GetValue(option) is { } word ? word == first : null;
        }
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

    private static (string True, string False) SplitBooleans(string words) =>
        words.Split('/') is [[_, ..] yes, [_, ..] no] && !yes.Equals(no, StringComparison.OrdinalIgnoreCase)
            ? (yes, no)
            : throw new UsageException("--booleans needs the word for true and that for false, as in WAHR/FALSCH.");
}
