namespace OrleansPbft.ClientConsole.Tables;

/// <summary>What the columns of a file share while their forms are settled.</summary>
/// <param name="trustsCells">False if only an option may settle an ambiguous cell.</param>
internal sealed class Survey(bool trustsCells)
{
    public bool TrustsCells => trustsCells;

    /// <summary>The line that is being read.</summary>
    public long Line { get; set; }

    /// <summary>True if an ambiguous cell came before any proof, so that the file must be checked again.</summary>
    public bool HasDoubt { get; set; }

    /// <summary>True once each cell has been read.</summary>
    public bool IsComplete { get; set; }
}

/// <summary>How one column is written. A cell with one reading proves a form, which then holds for all its cells.</summary>
/// <remarks>Each question, such as the decimal sign, is identified by the advice that names its option.</remarks>
internal sealed class ColumnForm(Survey survey)
{
    private readonly OrderedDictionary<string, (string Form, long? Line)> _answers = [];

    /// <summary>Each form, with the line that has proved it, or null if an option has chosen it.</summary>
    public IEnumerable<(string Form, long? Line)> Answers => _answers.Values;

    public void NoteOption(string form) => _answers.TryAdd(form, (form, null));

    /// <summary>Notes that the current cell has a form.</summary>
    /// <exception cref="FormatException">An earlier cell has another.</exception>
    public void Prove(string form, string advice)
    {
        if (!_answers.TryAdd(advice, (form, survey.Line)) && _answers[advice] is var known && known.Form != form)
            throw new FormatException($"has {form}, but line {known.Line} has {known.Form}. {advice}");
    }

    /// <summary>Chooses between two readings of the current cell. A value is null if the cell has no such reading.</summary>
    /// <exception cref="FormatException">The cell contradicts its column, or the column allows both.</exception>
    public string? Choose(
        (string Form, string? Value) first,
        (string Form, string? Value) second,
        string advice,
        bool showsValues = true
    )
    {
        if (first.Value == second.Value)
            return first.Value;
        if (first.Value is null || second.Value is null)
        {
            Prove(first.Value is null ? second.Form : first.Form, advice);
            return first.Value ?? second.Value;
        }

        if (survey.TrustsCells && _answers.TryGetValue(advice, out var known))
            return known.Form == first.Form ? first.Value : second.Value;
        survey.HasDoubt = true;
        return !survey.IsComplete ? first.Value
            : !showsValues ? throw new FormatException($"may be {first.Form} or {second.Form}. {advice}")
            : throw new FormatException($"may mean {first.Value} or {second.Value}. {advice}");
    }
}
