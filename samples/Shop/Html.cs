using System.Net;

namespace Shop;

/// <summary>Renders the shop's pages. A page that does not exist is an empty string.</summary>
internal static class Html
{
    public static string Home() => List(
        "Shop",
        Enumerable.Range(1, SampleData.CategoryCount).Select(id => $"""<a href="/categories/{id}">Aisle {id}</a>"""));

    public static string Category(int id, List<Offer> offers) => offers.Count == 0 ? "" : List(
        $"Aisle {id}",
        offers.Select(offer =>
            $"""<a href="/products/{offer.Id}">{Encode(offer.Name)}</a> {Price(offer.Id, offer.Cents)}"""));

    public static string Product(Product? product) => product is null ? "" : $"""
        {Heading(product.Name)}
        {Price(product.Id, product.Cents)}
        <form method="post" action="/cart/{product.Id}"><button>Add to cart</button></form>
        <p>{Encode(product.Description)}</p>

        """;

    private static string List(string title, IEnumerable<string> items) =>
        $"{Heading(title)}\n<ul>\n{string.Concat(items.Select(item => $"<li>{item}</li>\n"))}</ul>\n";

    private static string Heading(string title) =>
        $"<!doctype html><title>{Encode(title)}</title><h1>{Encode(title)}</h1>";

    private static string Price(int id, int cents) => $"""<b id="price-{id}">{cents / 100m:0.00}</b>""";

    private static string Encode(string text) => WebUtility.HtmlEncode(text);
}

/// <summary>A product as its category's page lists it.</summary>
internal sealed record Offer(int Id, string Name, int Cents);
