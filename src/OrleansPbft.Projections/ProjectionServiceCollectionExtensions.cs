using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft;

/// <summary>Adds projections to a host.</summary>
public static class ProjectionServiceCollectionExtensions
{
    /// <summary>Keeps tables of a context up to date with replicated grains, while the host runs.</summary>
    /// <param name="services">The host's services. They get the <see cref="Projection{TContext}"/>, the context and its factory.</param>
    /// <param name="connect">Gets the client that reads, which you dispose. It is called until it succeeds.</param>
    /// <param name="map">Says which values become rows.</param>
    /// <param name="database">
    /// Chooses the database, whose tables your migrations create. Null for SQLite in <c>CONTEXT.db</c> in the working
    /// directory, which is created if it is missing.
    /// </param>
    /// <typeparam name="TContext">It has a <c>DbSet</c> for each class of rows, and one of <see cref="ProjectionPosition"/>.</typeparam>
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
