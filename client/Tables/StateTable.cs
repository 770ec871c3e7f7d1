namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Writes the states of one grain type as a table, from the replicas' answers or from stored records.</summary>
internal sealed class StateTable
{
    public const string KeyColumn = "key";

    private static readonly JsonElement NoFields = JsonElement.Parse("{}");

    private readonly TableWriter _writer;
    private readonly StateNames _names;
    private readonly SchemaLine _fields;
    private readonly SchemaLine[] _members;
    private readonly SchemaLine[] _states;
    private readonly SchemaLine[] _collections;
    private readonly Column[] _columns;
    private readonly int _version;
    private readonly List<string> _problems = [];
    private long _refused;

    /// <summary>Writes the header.</summary>
    public StateTable(SchemaLine schema, TableWriter writer)
    {
        (_writer, _names, _fields) = (writer, new(schema), schema.All(SchemaKind.Fields).Single());
        _members = [.. schema.FindType(_fields.Type!)!.All(SchemaKind.Member)];
        _states = [.. schema.All(SchemaKind.State)];
        _collections = [.. schema.Children.Where(static line => line.IsFacet && line.Kind != SchemaKind.State)];
        _version = schema
            .All(SchemaKind.Migration)
            .Where(static line => line.Name != line.Key) // a removed migration has no name
            .Select(static line => int.Parse(line.Key, CultureInfo.InvariantCulture))
            .DefaultIfEmpty()
            .Max();
        var prefix = _members.Any(member => _states.Any(state => state.Key == member.Json)) ? $"{_fields.Key}." : "";
        _columns = Column.Of(
            schema,
            [
                .. _members.Select(member => (prefix + member.Json, member)),
                .. _states.Select(static state => (state.Key, state)),
            ]
        );
        string[] names =
        [
            .. _columns.SelectMany(static column => column.Leaves).Select(static leaf => leaf.Name),
            .. _collections.Select(static collection => $"{collection.Key}.count"),
        ];
        foreach (
            var name in names.Prepend(
                names.Contains(KeyColumn, StringComparer.OrdinalIgnoreCase) ? $"${KeyColumn}" : KeyColumn
            )
        )
            writer.Write(name);
        writer.EndRow();
    }

    /// <summary>True if the records must have every state. Before FormatVersion 3, the replicas' answers lack the unwritten ones.</summary>
    public bool IsOfStoredRecords { get; init; }

    /// <summary>Writes a grain's row, or notes why <see cref="RequireComplete"/> must fail.</summary>
    public void Write(string key, JsonElement record)
    {
        JsonNode?[] values;
        try
        {
            values = ValuesOf(record);
        }
        catch (InvalidDataException problem)
        {
            if (++_refused <= TableException.MaxProblems)
                _problems.Add($"{key}: {problem.Message}.");
            return;
        }

        _writer.Write(key);
        foreach (var (column, value) in _columns.Zip(values))
            Write(column, value, isMarked: false);
        foreach (var collection in _collections)
            _writer.WriteNumber(
                record.TryGetProperty($"{collection.Key}/", out var stored) ? stored[1].GetRawText()
                : record.TryGetProperty(collection.Key, out var shown) ? shown.GetProperty("count").GetRawText()
                : "0"
            );
        _writer.EndRow();
    }

    /// <exception cref="TableException">The values of some grains are not known.</exception>
    public void RequireComplete()
    {
        if (_refused > 0)
            throw new TableException([
                .. _problems,
                $"Grains whose values are not known: {_refused:N0}. Wait until 'pbft grains migration' reports the end of a migration. A default is stored by a call that changes its grain, or by a migration.",
            ]);
    }

    private JsonNode?[] ValuesOf(JsonElement record)
    {
        if (
            _version > 0
            && (record.TryGetProperty(GrainStates.Version, out var version) ? version.GetInt32() : 0) < _version
        )
            throw new InvalidDataException($"the migration {_version} is pending");
        var fields = _names.Apply(
            record.TryGetProperty(_fields.Key, out var stored) ? stored : NoFields,
            _fields.Type!
        )!;
        return [.. _members.Select(member => fields[member.Json]), .. _states.Select(state => ValueOf(state, record))];
    }

    private JsonNode? ValueOf(SchemaLine state, JsonElement record)
    {
        foreach (var prefix in (string[])["", GrainStates.UsedPrefix, GrainStates.DefaultPrefix])
        {
            if (record.TryGetProperty(prefix + state.Key, out var value))
                return _names.Apply(value, state.Type!);
        }

        return IsOfStoredRecords ? throw new InvalidDataException($"the default of '{state.Key}' is not stored") : null;
    }

    /// <param name="isMarked">True if the value is null, and its cell must show that its owner is not.</param>
    private void Write(Column column, JsonNode? value, bool isMarked)
    {
        if (column.Parts is not [])
        {
            // A mark in a member's first cell would say that this member exists. So only a cell of its own can have it.
            var marked =
                value?.AsObject().All(static member => member.Value is null) == true
                    ? Array.Find(column.Parts, static part => part.Parts is [])
                    : null;
            foreach (var part in column.Parts)
                Write(part, value?[part.Member], ReferenceEquals(part, marked));
        }
        else if (value is null)
            _writer.Write(isMarked ? Cell.ObjectMark : default);
        else if (value.GetValueKind() == JsonValueKind.Number)
            _writer.WriteNumber(value.ToJsonString());
        else if (column.Type.Name is "boolean" or "dateonly" or "localdate")
            _writer.Write(new Cell($"{value}", Kind: column.Type.Name is "boolean" ? CellKind.Boolean : CellKind.Date));
        else
            _writer.Write(
                value.GetValueKind() == JsonValueKind.String
                    ? value.GetValue<string>()
                    : value.ToJsonString(ConsoleJson.OneLine)
            );
    }
}
