namespace OrleansPbft;

/// <summary>Adds a <see cref="Projection{TContext}"/> to a host, which keeps Entity Framework tables up to date.</summary>
public static class ProjectionServiceCollectionExtensions
{
    /// <summary>Keeps tables of a context up to date with replicated grains, while the host runs.</summary>
    /// <remarks>
    /// The projection reads with the host's <see cref="IPbftClient"/>, which <c>AddPbftClient</c> registers, unless you
    /// set <see cref="ProjectionBuilder.Client"/>.
    /// </remarks>
    /// <param name="services">
    /// The host's services, to which the <see cref="Projection{TContext}"/>, the context and its factory are added.
    /// </param>
    /// <param name="map">Chooses which fields, states and collections of the grains become database rows.</param>
    /// <param name="database">
    /// Chooses the database, whose tables your migrations create. Null for SQLite in <c>CONTEXT.db</c> in the working
    /// directory, a private file whose tables the projection creates and keeps in the shape of the row classes.
    /// </param>
    /// <typeparam name="TContext">
    /// A context with a <c>DbSet</c> for each row class, and a <c>DbSet</c> of <see cref="ProjectionPosition"/>.
    /// </typeparam>
    /// <returns><paramref name="services"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="map"/> is null.</exception>
    /// <exception cref="ArgumentException">Two mappings share a row class, or a value's type cannot be deserialized.</exception>
    /// <example>
    /// <code>
    /// builder.Services.AddPbftProjection&lt;Reports&gt;(
    ///     projection =&gt; projection.From&lt;IShop&gt;()
    ///         .MapState("state", (string key, ShopState shop) =&gt; new ShopRow { City = shop.City }));
    /// </code>
    /// </example>
    public static IServiceCollection AddPbftProjection<TContext>(
        this IServiceCollection services,
        Action<ProjectionBuilder> map,
        Action<DbContextOptionsBuilder>? database = null
    )
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(map);
        var definition = new ProjectionBuilder();
        map(definition);
        return services
            .AddDbContextFactory<TContext>(options =>
            {
                RowConventions.AddTo(options, changesColumns: false);
                if (database is null)
                    options.UseSqlite($"Data Source={typeof(TContext).Name}.db").UseProjectionColumns();
                else
                    database(options);
            })
            .AddSingleton(provider => new Projection<TContext>(provider, definition, isDefault: database is null))
            .AddHostedService(static provider => provider.GetRequiredService<Projection<TContext>>());
    }
}
