using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Metadata.Conventions;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage.ValueConversion;

namespace OrleansPbft.Projections;

/// <summary>Completes the model of the projected rows. The context's other classes stay as they are.</summary>
/// <param name="changesColumns">True to add <see cref="SqliteColumns"/>. Nothing else here needs a migration.</param>
internal sealed class RowConventions(bool changesColumns)
    : IDbContextOptionsExtension,
        IConventionSetPlugin,
        IModelFinalizingConvention
{
    private static readonly ValueConverter<DateTime, DateTime> Utc = new(
        static time => time,
        static time => DateTime.SpecifyKind(time, DateTimeKind.Utc)
    );

    // A cast would keep all binary digits of the double, so 19.99 would not come back.
    private static readonly ValueConverter<decimal, double> ShortestDigits = new(
        static exact => (double)exact,
        static near =>
            decimal.Parse(near.ToString(CultureInfo.InvariantCulture), NumberStyles.Float, CultureInfo.InvariantCulture)
    );

    public DbContextOptionsExtensionInfo Info => new Identity(this, changesColumns);

    public static DbContextOptionsBuilder AddTo(DbContextOptionsBuilder options, bool changesColumns)
    {
        ((IDbContextOptionsBuilderInfrastructure)options).AddOrUpdateExtension(new RowConventions(changesColumns));
        return options;
    }

    /// <summary>True for a class of projected rows, and for a type that such a class owns.</summary>
    public static bool IsProjected(IReadOnlyEntityType entity) =>
        entity.ClrType.IsAssignableTo(typeof(ProjectedRow))
        || (entity.FindOwnership() is { } ownership && IsProjected(ownership.PrincipalEntityType));

    public void ApplyServices(IServiceCollection services) => services.AddSingleton<IConventionSetPlugin>(this);

    public void Validate(IDbContextOptions options)
    {
        if (changesColumns && !options.Extensions.Any(static other => IsOfSqlite(other.GetType())))
            throw new InvalidOperationException("UseProjectionColumns() is only for SQLite. Remove that call.");

        static bool IsOfSqlite(Type type) => type.Assembly == typeof(SqliteDbContextOptionsBuilder).Assembly;
    }

    public ConventionSet ModifyConventions(ConventionSet conventionSet)
    {
        conventionSet.ModelFinalizingConventions.Add(this);
        return conventionSet;
    }

    public void ProcessModelFinalizing(
        IConventionModelBuilder modelBuilder,
        IConventionContext<IConventionModelBuilder> context
    )
    {
        var properties = ((IMutableModel)modelBuilder.Metadata)
            .GetEntityTypes()
            .Where(IsProjected)
            .SelectMany(PropertiesOf)
            .ToList();
        foreach (var property in properties.Where(static property => property.GetValueConverter() is null))
        {
            var type = Nullable.GetUnderlyingType(property.ClrType) ?? property.ClrType;
            var stored = property.GetProviderClrType();
            if (type == typeof(DateTime) && stored is null && IsBuiltIn(property))
                property.SetValueConverter(Utc);
            else if (type == typeof(decimal) && (stored == typeof(double) || stored == typeof(double?)))
                property.SetValueConverter(ShortestDigits);
        }

        if (changesColumns)
            SqliteColumns.Add(properties);
    }

    private static bool IsBuiltIn(IMutableProperty property) =>
        property.PropertyInfo?.DeclaringType is { } owner
        && (owner == typeof(HistoryRow) || owner == typeof(VersionRow));

    private static IEnumerable<IMutableProperty> PropertiesOf(IMutableTypeBase type) =>
        type.IsMappedToJson()
            ? []
            : type.GetDeclaredProperties()
                .Concat(type.GetDeclaredComplexProperties().SelectMany(static part => PropertiesOf(part.ComplexType)));

    /// <summary>Lets contexts with the same conventions share their model.</summary>
    private sealed class Identity(RowConventions extension, bool changesColumns)
        : DbContextOptionsExtensionInfo(extension)
    {
        public override bool IsDatabaseProvider => false;

        public override string LogFragment => changesColumns ? "using projection columns " : "";

        public override int GetServiceProviderHashCode() => changesColumns.GetHashCode();

        public override bool ShouldUseSameServiceProvider(DbContextOptionsExtensionInfo other) =>
            other is Identity && other.LogFragment == LogFragment;

        public override void PopulateDebugInfo(IDictionary<string, string> debugInfo) =>
            debugInfo[nameof(RowConventions)] = LogFragment;
    }
}
