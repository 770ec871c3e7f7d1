namespace OrleansPbft.ReplicatedGrains;

/// <summary>A method with a <see cref="MigrationAttribute"/>.</summary>
internal sealed class GrainMigration
{
    private const int DefaultPageSize = 100;

    private readonly GrainClass _grain;
    private readonly MigrationAttribute _attribute;
    private readonly MigrationParameter[] _parameters;

    private GrainMigration(GrainClass grain, MethodInfo method, MigrationAttribute attribute)
    {
        (_grain, Method, _attribute) = (grain, method, attribute);
        _parameters = Array.ConvertAll(method.GetParameters(), parameter => new MigrationParameter(grain, parameter));
    }

    public MethodInfo Method { get; }

    public int Number => _attribute.Number;

    public string Name => Method.Name;

    public IReadOnlyList<MigrationParameter> Parameters => _parameters;

    /// <summary>Lists the migrations of a class and its base classes, sorted by number.</summary>
    public static GrainMigration[] AllOf(GrainClass grain) =>
        [
            .. from ancestor in TypeNames.AncestorsOf(grain.Type)
            from method in ancestor.GetMethods(TypeMember.Own | BindingFlags.Static)
            let attribute = method.GetCustomAttribute<MigrationAttribute>()
            where attribute is not null
            orderby attribute.Number
            select new GrainMigration(grain, method, attribute),
        ];

    /// <summary>True if a parameter reads this retired key.</summary>
    /// <param name="owner">The class that retires the member; null for a state or a collection.</param>
    public bool Reads(Type? owner, string key) => Array.Exists(_parameters, parameter => parameter.Reads(owner, key));

    /// <summary>Describes why the method cannot be a migration; null if it can.</summary>
    public string? FindProblem()
    {
        var problem =
            Number < 1 || _grain.Migrations.Count(other => other.Number == Number) > 1
                ? "needs a unique number of at least 1."
            : Method.IsStatic
            || Method.IsGenericMethod
            || (Method.ReturnType != typeof(void) && Method.ReturnType != typeof(Task))
                ? "must be an instance method that is not generic, and returns void or Task."
            : _attribute.PageSize < 0 || (_attribute.PageSize > 0 && _parameters is not [{ CanBePaged: true }, ..])
                ? "has a PageSize, so that must be positive, and its first parameter must be a list or a dictionary."
            : _parameters.Select(static parameter => parameter.FindProblem()).OfType<string>().FirstOrDefault();
        return problem is null ? null : $"The {this} {problem}";
    }

    /// <summary>Reads the arguments for a grain's next page.</summary>
    /// <param name="page">Where the page begins; null for the first page.</param>
    /// <param name="cutsFields">False to read all that is left of a list in a field or a state at once.</param>
    /// <returns>The arguments, and where the page after them begins; null if there is none.</returns>
    /// <exception cref="OperationRejectedException">A stored value does not fit its parameter.</exception>
    public (object?[] Arguments, MigrationCursor? Next) ReadArguments(
        MigrationSource source,
        GrainPath path,
        GrainRecord record,
        MigrationCursor? page,
        bool cutsFields = true
    )
    {
        if (page is not null && page.Source != _parameters.FirstOrDefault()?.Source)
            throw new OperationRejectedException(
                $"The {this} has converted some pages of {page.Source}. Let its first parameter read the rest"
            );
        var arguments = new object?[_parameters.Length];
        MigrationCursor? next = null;
        foreach (var (index, parameter) in _parameters.Index())
        {
            ReadOnlyMemory<byte>? stored;
            if (parameter.FindCollection(record) is { } header)
            {
                if (index > 0)
                    throw new OperationRejectedException(
                        $"The {this} reads the collection {parameter.Source} in pages, so that must be its first parameter"
                    );
                var size = _attribute.PageSize > 0 ? _attribute.PageSize : DefaultPageSize;
                (stored, next) = (page ?? new(parameter.Source)).ReadEntries(
                    source.State,
                    header.PrefixIn(path, parameter.Source),
                    size
                );
            }
            else
            {
                stored = parameter.FindStored(source, record);
                if (index == 0 && stored is { } whole && (_attribute.PageSize > 0 || page is not null))
                    (stored, next) = (page ?? new(parameter.Source)).ReadElements(
                        whole,
                        cutsFields ? _attribute.PageSize : 0
                    );
            }

            arguments[index] = parameter.Read(source, stored, $"The argument {parameter.Name} of the {this}");
        }

        return (arguments, next);
    }

    /// <summary>Reads the arguments for all pages that a grain has left.</summary>
    /// <inheritdoc cref="ReadArguments" path="/exception"/>
    public void CheckArguments(MigrationSource source, GrainPath path, GrainRecord record)
    {
        var page = _grain.FindMigration(record) == this ? record.Page : null;
        do
        {
            page = ReadArguments(source, path, record, page, cutsFields: false).Next;
        } while (page is not null);
    }

    public override string ToString() => $"migration {Number} ({_grain.Name}.{Name})";
}
