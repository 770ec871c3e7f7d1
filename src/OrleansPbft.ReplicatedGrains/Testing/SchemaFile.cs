namespace OrleansPbft.Testing;

/// <summary>The schemas of all grains in one text, which an application keeps with its code.</summary>
internal static class SchemaFile
{
    private const string Header =
        "# What the replicated grains store. A test updates this file. Commit it with the code.\n";

    /// <summary>Returns the text for the current classes.</summary>
    /// <param name="store">Names the classes of the events that calls have stored.</param>
    /// <exception cref="InvalidDataException">The text is malformed, or an upgrade from it may be refused.</exception>
    public static string Update(string text, GrainClasses classes, SchemaStore store)
    {
        using var culture = CommonCulture.Enter();
        var recorded = SchemaLine.Parse(text);
        var comparisons = classes
            .All.Select(grain => new SchemaComparison(
                classes,
                grain,
                recorded.Find(schema => schema.Key == grain.Name),
                MessageSlot.DeclaredBy(grain).Concat(MessageSlot.In(store.Find(grain)))
            ))
            .ToArray();
        var gone = recorded
            .Select(static schema => schema.Key)
            .Except(classes.All.Select(static grain => grain.Name))
            .Select(static name =>
                $"{name} is not among the tester's grains. If its interface was renamed, give that [Alias(\"{name}\")]."
            );
        foreach (var (grain, found) in classes.All.Zip(comparisons))
        {
            var earlier = recorded.Find(schema => schema.Key == grain.Name);
            foreach (var index in grain.Indexes)
            {
                found.Schema.Children.Add(index.Parts.ToLine(index.Name));
                // The code of a getter differs between configurations of the build, so the file has no digest of it.
                if (
                    earlier?.Find(SchemaKind.Index, index.Name) is { } line
                    && IndexParts.Parse(line).FindConflict(index, hasOtherCode: false) is { } conflict
                )
                    found.Conflicts.Add(conflict);
            }
        }

        var problems =
            List("An upgrade would be refused:", comparisons.SelectMany(static found => found.Conflicts))
            + List(
                "An upgrade would be refused if such a value is stored:",
                comparisons.SelectMany(static found => found.Risks).Concat(gone)
            );
        return problems is ""
            ? string.Join('\n', comparisons.Select(static found => $"{found.Schema}").Prepend(Header))
            : throw new InvalidDataException(
                $"{problems}If the file describes code that was never deployed, restore its deployed version. To convert stored data, see 'pbft docs migrations'. If no cluster has stored such data, or a grain type is meant to go, delete that grain's lines from the schema file."
            );
    }

    private static string List(string title, IEnumerable<string> problems) =>
        string.Concat(problems.Distinct().Select(static problem => $"  * {problem}\n")) is [_, ..] lines
            ? $"{title}\n{lines}"
            : "";
}
