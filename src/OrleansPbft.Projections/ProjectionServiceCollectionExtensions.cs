using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft;

/// <summary>
/// Adds a <see cref="Projection{TContext}"/> to a host, which keeps Entity Framework tables up to date.
/// </summary>
public static class ProjectionServiceCollectionExtensions
{
    /// <summary>Keeps tables of a context up to date with replicated grains, while the host runs.</summary>
    /// <param name="services">
    /// The host's services, to which the <see cref="Projection{TContext}"/>, the context and its factory are added.
    /// </param>
    /// <param name="connect">
    /// Returns the client that reads the changes, and is retried until it succeeds. It is called again if that
    /// client's connection ends for good, as when the silo serves a recovered cluster. The projection disposes no client.
    /// </param>
    /// <param name="map">Chooses which fields, states and collections of the grains become database rows.</param>
    /// <param name="database">
    /// Chooses the database, whose tables your migrations create. Null for SQLite in <c>CONTEXT.db</c> in the working
    /// directory, which is created if it is missing.
    /// </param>
    /// <typeparam name="TContext">
    /// A context with a <c>DbSet</c> for each row class, and a <c>DbSet</c> of <see cref="ProjectionPosition"/>.
    /// </typeparam>
    /// <returns><paramref name="services"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException">
    /// <paramref name="connect"/> or <paramref name="map"/> is null.
    /// </exception>
    /// <exception cref="ArgumentException">
    /// Two mappings share a row class, or a value's type cannot be deserialized.
    /// </exception>
    /// <example>
    /// <code>
    /// builder.Services.AddPbftProjection&lt;Reports&gt;(
    ///     _ =&gt; PbftClient.ConnectAsync(new() { Endpoint = "http://127.0.0.1:5080", KeyFile = "reports.pem" }),
    ///     projection =&gt; projection.From&lt;IShop&gt;()
    ///         .MapState("state", (string key, ShopState shop) =&gt; new ShopRow { City = shop.City }));
    /// </code>
    /// </example>
    public static IServiceCollection AddPbftProjection<TContext>(
        this IServiceCollection services,
        Func<IServiceProvider, Task<PbftClient>> connect,
        Action<ProjectionBuilder> map,
        Action<DbContextOptionsBuilder>? database = null
    )
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(connect);
        ArgumentNullException.ThrowIfNull(map);
        return services.AddProjection<TContext>(async provider => await connect(provider), map, database);
    }

    /// <summary>Like <see cref="AddPbftProjection"/>, for any kind of client.</summary>
    internal static IServiceCollection AddProjection<TContext>(
        this IServiceCollection services,
        Func<IServiceProvider, Task<IPbftClient>> connect,
        Action<ProjectionBuilder> map,
        Action<DbContextOptionsBuilder>? database
    )
        where TContext : DbContext
    {
        var definition = new ProjectionBuilder();
        map(definition);
        return services
            .AddDbContextFactory<TContext>(
                database ?? (static options => options.UseSqlite($"Data Source={typeof(TContext).Name}.db"))
            )
            .AddSingleton(provider => new Projection<TContext>(
                provider,
                () => connect(provider),
                definition,
                createsTables: database is null
            ))
            .AddHostedService(static provider => provider.GetRequiredService<Projection<TContext>>());
    }
}
