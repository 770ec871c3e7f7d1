using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Assigns the columns of a file to the key and the parameters of a method.</summary>
internal sealed class ColumnMap
{
    private readonly Dictionary<Column, int> _positions = new(ReferenceEqualityComparer.Instance);

    /// <exception cref="TableException">A column is unknown, missing or there twice.</exception>
    public ColumnMap(TableFile file, Column[] parameters, TableFormat format)
    {
        var leaves = parameters.SelectMany(static parameter => parameter.Leaves).ToArray();
        Header = file.FindHeader(leaves.Select(static leaf => leaf.Name));
        var names = Header.Names;
        Key = Array.IndexOf(names, format.KeyColumn) is >= 0 and var exact
            ? exact
            : Array.FindIndex(names, name => IsSame(name, format.KeyColumn));
        Origin = Array.IndexOf(names, RejectedFile.RowColumn);
        Columns = new Column?[names.Length];
        IsIgnored = Array.ConvertAll(names, name =>
            name is RejectedFile.RowColumn or RejectedFile.ReasonColumn
            || format.IgnoredColumns.Any(ignored => IsSame(name, ignored))
        );
        List<string> problems = [];
        foreach (var (position, name) in names.Index().Where(one => !IsIgnored[one.Index] && one.Item is not ""))
        {
            var leaf = Array.Find(leaves, one => one.Name == name) ?? Array.Find(leaves, one => IsSame(one.Name, name));
            if (leaf is null ? position != Key && IsSame(name, format.KeyColumn) : !_positions.TryAdd(leaf, position))
                problems.Add($"The column '{ErrorText.Abridge(name)}' is there twice.");
            else if (leaf is null && position != Key)
                problems.Add(
                    $"The method takes no '{ErrorText.Abridge(name)}'.{Spelling.Question(name, leaves.Select(static one => one.Name))} Rename that column, or give it as --ignore-column."
                );
            Columns[position] = leaf;
        }

        problems.AddRange(parameters.SelectMany(FindMissing).Select(static name => $"The column '{name}' is missing."));
        if (format.Batch is null && parameters.Any(one => one is { Type.Name: "list", IsOptional: false } && !Has(one)))
            problems.Insert(0, "If each row is one element of the method's list, give --batch.");
        if (problems is not [])
            throw new TableException([
                .. problems.Take(TableException.MaxProblems).Select(problem => $"Line {Header.Line}: {problem}"),
                $"The method takes: {string.Join(", ", leaves.Select(static leaf => leaf.Name).DefaultIfEmpty("nothing"))}.",
            ]);
    }

    public TableHeader Header { get; }

    /// <summary>The position of the keys' column. It may also have a parameter.</summary>
    public int Key { get; }

    /// <summary>The position of <see cref="RejectedFile.RowColumn"/>; negative if this is no file of rejected rows.</summary>
    public int Origin { get; }

    /// <summary>For each position, the value that it has; null for none.</summary>
    public Column?[] Columns { get; }

    public bool[] IsIgnored { get; }

    /// <summary>Returns a negative number if the file lacks the column.</summary>
    public int PositionOf(Column leaf) => _positions.GetValueOrDefault(leaf, -1);

    /// <summary>True if the file has a column for a value, or for one of its members.</summary>
    public bool Has(Column column) => _positions.ContainsKey(column) || Array.Exists(column.Parts, Has);

    private static bool IsSame(string header, string name) => Column.Normalize(header) == Column.Normalize(name);

    private IEnumerable<string> FindMissing(Column column) =>
        column.IsOptional && !Has(column) ? []
        : column.Parts is not [] ? column.Parts.SelectMany(FindMissing)
        : Has(column) ? []
        : [column.Name];
}
